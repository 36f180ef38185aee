{{- /*
Helm hooks, which any other tool would apply as ordinary objects. So only a Helm that can see a cluster renders
them. To read them, run `helm template --api-versions hippocampus/uninstall`.
*/}}
{{- if or (lookup "v1" "Namespace" "" "kube-system") (.Capabilities.APIVersions.Has "hippocampus/uninstall") }}
{{- include "hippocampus.forEachHook" (list . "hippocampus.uninstall") }}
{{- end }}
{{- include "hippocampus.forEachRemovedHook" (list . "hippocampus.uninstall.removed") }}

{{- define "hippocampus.uninstall" -}}
{{- $shared := dict "name" .name "Values" .Values "image" (include "hippocampus.image" .) }}
{{- include "hippocampus.uninstall.job" (merge (dict "event" "pre-delete") $shared) }}
{{- if eq .Values.store.type "kubernetes" }}
---
{{ include "hippocampus.uninstall.job" (merge (dict "event" "post-delete") $shared) }}
{{- end }}
{{- end }}

{{- /* The new values may name an image that was never pushed for a disabled hook. */}}
{{- define "hippocampus.uninstall.removed" -}}
{{- $webhook := first .installed.spec.template.spec.containers }}
{{- if has (dict "name" "LOCK_MODE" "value" "kubernetes") $webhook.env }}
{{- include "hippocampus.uninstall.job" (dict "event" "post-upgrade" "name" .name "Values" .Values "image" $webhook.image) }}
{{- end }}
{{- end }}

{{- /* The component differs from the webhook's, so that its Service does not select these Pods. */}}
{{- define "hippocampus.uninstall.labels" -}}
app.kubernetes.io/name: {{ .name }}
app.kubernetes.io/component: uninstall
app.kubernetes.io/part-of: hippocampus
hippocampus.kaidotio.github.io/installation: {{ .name }}
{{- with include "hippocampus.strings" (list (omit (.Values.commonLabels | default dict) "sidecar.istio.io/inject")) }}
{{ . }}
{{- end }}
{{- end }}

{{- define "hippocampus.uninstall.metadata" -}}
labels: {{- include "hippocampus.uninstall.labels" . | nindent 2 }}
annotations:
  helm.sh/hook: {{ .event }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- /* For the event pre-delete, a Job that checks as the webhook. Otherwise one that removes finalizers, with its rights. */}}
{{- define "hippocampus.uninstall.job" -}}
{{- $name := print .name "-" .event }}
{{- $checks := eq .event "pre-delete" }}
{{- if not $checks }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .name }}
  {{- include "hippocampus.uninstall.metadata" . | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .name }}
  {{- include "hippocampus.uninstall.metadata" . | nindent 2 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list, patch]
  # Finds a webhook in this namespace, whose Leases must keep their finalizer.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list]
  # Waits for the webhook's Pods to end.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .name }}
  {{- include "hippocampus.uninstall.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .name }}
---
{{- end }}
{{- if .Values.networkPolicy.enabled }}
# Part of the Helm hook, because the Job can run after the release's objects are gone.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .name }}
  {{- include "hippocampus.uninstall.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ .name }}
      app.kubernetes.io/component: uninstall
  policyTypes: [Ingress, Egress]
  egress: {{- include "hippocampus.egress" . | nindent 4 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .name }}
  {{- include "hippocampus.uninstall.metadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
spec:
  # A refusal is final, but a failed removal is worth repeating.
  backoffLimit: {{ $checks | ternary 0 3 }}
  # Shorter than Helm's default timeout of five minutes.
  activeDeadlineSeconds: 240
  # Helm keeps a failed Job, so that its message can be read.
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "hippocampus.uninstall.labels" . | nindent 8 }}
        # A proxy that is an ordinary container would keep the Job from completing.
        sidecar.istio.io/inject: "false"
      {{- with include "hippocampus.strings" (list .Values.commonAnnotations) }}
      annotations: {{- . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $checks | ternary .name $name }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- range $field := list "nodeSelector" "tolerations" }}
      {{- with index $.Values $field }}
      {{ $field }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with (.Values.affinity | default dict).nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      securityContext: {{- .Values.podSecurityContext | default dict | toYaml | nindent 8 }}
      containers:
        - name: uninstall
          image: {{ .image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - uninstall
            {{- if not $checks }}
            - --remove-finalizers
            {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {{- .Values.containerSecurityContext | default dict | toYaml | nindent 12 }}
          volumeMounts:
            - name: api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      volumes:
        - name: api-access
          projected:
            defaultMode: 0444
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
{{- end }}
