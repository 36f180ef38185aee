{{- include "hippocampus.forEachHook" (list . "hippocampus.flow_control") }}
{{- define "hippocampus.flow_control" -}}
{{- if .hasLeaseRights }}
# Renewals get their own share of the API server. Other clients cannot delay them, and they cannot
# delay the control plane's leader election.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 10
    lendablePercent: 0
    limitResponse:
      type: Queue
      queuing:
        queues: 16
        handSize: 4
        queueLengthLimit: 50
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  priorityLevelConfiguration:
    name: {{ .name }}
  matchingPrecedence: 1000
  # Separates TokenReviews, which any Pod can cause, from Lease requests.
  distinguisherMethod:
    type: ByNamespace
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: {{ .name }}
            namespace: {{ .name }}
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: ["*"]
          namespaces: [{{ .name }}]
        - apiGroups: [authentication.k8s.io]
          resources: [tokenreviews]
          verbs: [create]
          clusterScope: true
        # A sidecar is authenticated by its token and its Pod.
        - apiGroups: [""]
          resources: [pods, serviceaccounts/token]
          verbs: [get, create]
          namespaces: ["*"]
{{- end }}
{{- end }}
