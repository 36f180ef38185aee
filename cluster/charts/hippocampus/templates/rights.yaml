{{- include "hippocampus.forEachHook" (list . "hippocampus.rights") }}
{{- define "hippocampus.rights" -}}
{{- $managesCertificates := eq .Values.certificates "self-managed" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . .Values.serviceAccount) | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
  {{- if eq .Values.store.type "kubernetes" }}
    {{ include "hippocampus.usesLeasesLabel" . }}: "true"
  {{- end }}
rules:
  # The controller watches Pods that have the sidecar. A policy limits `patch` to its own labels and
  # scheduling gate, to placing a gated Pod, to removing a terminating Pod
  # from its ReplicaSet, and to failing an outdated Pod of a Job.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch]
  # A policy limits this to the guarded Pods of ReplicaSets, StatefulSets and DaemonSets, with their full grace
  # period{{ if eq .key "exactlyOne" }}, and to guarded Pods on unreachable nodes{{ end }}.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  {{- if eq .key "exactlyOne" }}
  # Policies limit this to the condition DisruptionTarget of guarded Pods on unreachable nodes.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  {{- end }}
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  {{- if and (eq .key "exactlyOne") .Values.revokingDrivers }}
  # A policy limits this to removing the volumes of some drivers from the volumesInUse of unreachable nodes, and to
  # fencing them.
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
  {{- end }}
  # Wakes workloads that are missing Pods. A policy limits `patch` to one annotation and one label of guarded ones.
  - apiGroups: [apps]
    resources: [daemonsets, replicasets, statefulsets]
    verbs: [get, list, watch, patch]
  # That policy also lets the webhook resume the Jobs that it has queued, and suspend those that have not started.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, patch]
  # It may also remove their start time, from which Kubernetes would count the deadline of the next attempt.
  - apiGroups: [batch]
    resources: [jobs/status]
    verbs: [patch]
  # Follows rollouts.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, list, watch]
  # A new Pod goes to the node that has its ReadWriteOnce volume.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
  # The Pod of an unreachable node is evicted only if that cannot get its disk mounted twice.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers]
    verbs: [get]
  # A Job's Pod counts as a holder once its CronJob has the key.
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [replicationcontrollers]
    verbs: [get, list, watch, patch]
  # A namespace owns the ConfigMap with its saved image commands.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # Sidecars are sized to fit their namespaces.
  - apiGroups: [""]
    resources: [limitranges, resourcequotas]
    verbs: [list, watch]
  # Warnings say why a resumed Job or its Pod cannot start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # A policy limits these to the webhook's own Events.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Reports each key in its namespace.
  - apiGroups: [hippocampus.kaidotio.github.io]
    resources: [{{ include "hippocampus.reportResource" . }}]
    verbs: [list, watch, create, patch, delete]
  {{- if .hasLeaseRights }}
  # Authenticates sidecars.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  {{- end }}
  # A policy limits `patch` to the secret path{{ if $managesCertificates }} and caBundle{{ end }}.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [{{ .name }}]
    verbs: [get, patch]
  # `guard off` holds a key with a policy.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    verbs: [list, watch]
  {{- if .Values.readPullSecrets }}
  - apiGroups: [""]
    resources: [secrets, serviceaccounts]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ .name }}
    namespace: {{ .name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
  {{- if eq .Values.store.type "kubernetes" }}
    {{ include "hippocampus.usesLeasesLabel" . }}: "true"
  {{- end }}
rules:
  {{- if and .hasLeaseRights (eq .key "exactlyOne") }}
  # Spreads the witnesses again after a drain. A policy limits this to one annotation of the Pod template.
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [{{ .name }}]
    verbs: [patch]
  {{- end }}
  # The commands of images are saved for registry outages. A policy keeps the webhook from writing any
  # other ConfigMap, such as an administrator's limits.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, update]
  {{- if .hasLeaseRights }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: {{ include "hippocampus.sidecarAccounts" . }}
    verbs: [create]
  # A policy binds those tokens to this empty Secret, so that its deletion revokes them.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ .name }}-tokens]
    verbs: [create, patch, delete]
  # Sidecars get the Service's ClusterIP, so that they do not depend on DNS.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ .name }}]
    verbs: [get]
  {{- end }}
  {{- if or $managesCertificates .hasLeaseRights }}
  # A policy limits `create` to the Secret below.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ .name }}-certificates]
    verbs: [get, update]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ .name }}
    namespace: {{ .name }}
{{- end }}
