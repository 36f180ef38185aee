{{- include "hippocampus.forEachHook" (list . "hippocampus.deployment") }}
{{- define "hippocampus.deployment" -}}
{{- $usesLeases := eq .Values.store.type "kubernetes" }}
{{- $isWitness := and $usesLeases (eq .key "exactlyOne") }}
{{- $metadata := deepCopy (.Values.deployment | default dict) }}
{{- with include "hippocampus.allowChange" . }}
  {{- $_ := set $metadata "labels" (set ($metadata.labels | default dict) (include "hippocampus.allowChangeLabel" $) .) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . $metadata) | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      {{- if .Values.hostNetwork }}
      # A new replica may need the node of an old one, whose ports must be free first.
      maxSurge: 0
      maxUnavailable: 1
      {{- else }}
      maxSurge: 1
      maxUnavailable: 0
      {{- end }}
  selector:
    matchLabels: {{- include "hippocampus.selector" . | nindent 6 }}
  template:
    metadata:
      {{- $defaults := dict "prometheus.io/scrape" true "prometheus.io/port" .ports.metrics "prometheus.io/path" "/metrics" }}
      {{- if $isWitness }}
      {{- $_ := set $defaults "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "witness" }}
      {{- end }}
      {{- $annotations := include "hippocampus.strings" (list $defaults .Values.commonAnnotations .Values.podAnnotations) | fromYaml }}
      {{- include "hippocampus.metadata" (list . (dict "labels" .Values.podLabels "annotations" $annotations)) | nindent 6 }}
    spec:
      serviceAccountName: {{ .name }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- if $isWitness }}
      # A replica stops once its holders have other witnesses. They cannot move while the API server is down.
      terminationGracePeriodSeconds: {{ dig "env" "OUTAGE_TOLERANCE_SECONDS" 0 .hook | int | max 900 | add 30 }}
      {{- else }}
      terminationGracePeriodSeconds: 30
      {{- end }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      priorityClassName: {{ .Values.priorityClassName | default (print .name "-high") | quote }}
      {{- range $field := list "nodeSelector" "affinity" "tolerations" }}
      {{- with index $.Values $field }}
      {{ $field }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      securityContext: {{- .Values.podSecurityContext | default dict | toYaml | nindent 8 }}
      topologySpreadConstraints:
        # The scheduler ignores all soft constraints on nodes that lack one of their keys, such as the zone.
        # Nodes that are cordoned, unreachable or otherwise tainted do not count, so one node is enough.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels: {{- include "hippocampus.selector" . | nindent 14 }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels: {{- include "hippocampus.selector" . | nindent 14 }}
      containers:
        - name: webhook
          image: {{ include "hippocampus.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - webhook
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- range $name, $value := include "hippocampus.environment" . | fromYaml }}
            - name: {{ quote $name }}
              {{- if kindIs "map" $value }}
              valueFrom: {{- toYaml $value | nindent 16 }}
              {{- else }}
              value: {{ quote $value }}
              {{- end }}
            {{- end }}
          ports:
            - name: webhook
              containerPort: {{ .ports.webhook }}
              protocol: TCP
            - name: metrics
              containerPort: {{ .ports.metrics }}
              protocol: TCP
            - name: probes
              containerPort: {{ .ports.probes }}
              protocol: TCP
            {{- if $usesLeases }}
            - name: store
              containerPort: {{ .ports.store }}
              protocol: TCP
            {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: probes
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
            {{- if $isWitness }}
            terminationGracePeriodSeconds: 30
            {{- end }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            # Keeps serving until every API server has observed the endpoint's removal.
            preStop:
              sleep:
                seconds: 5
          securityContext: {{- .Values.containerSecurityContext | default dict | toYaml | nindent 12 }}
          volumeMounts:
            {{- if eq .Values.certificates "cert-manager" }}
            - name: serving-certs
              mountPath: /var/k8s-webhook-server/serving-certs
              readOnly: true
            {{- else if $isWitness }}
            - name: serving-certs
              mountPath: /var/k8s-webhook-server/serving-certs
            {{- end }}
            {{- if $isWitness }}
            - name: witness
              mountPath: /var/run/witness
            {{- end }}
            {{- if .Values.store.credentialsSecret }}
            - name: store-credentials
              mountPath: /var/run/secrets/store
              readOnly: true
            {{- end }}
            {{- if .Values.registries.credentialsSecret }}
            - name: registry-credentials
              mountPath: /var/run/secrets/registries
              readOnly: true
            {{- end }}
            {{- if .Values.registries.caConfigMap }}
            - name: registry-ca
              mountPath: /var/run/registry-ca
              readOnly: true
            {{- end }}
            - name: api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      # Any user can read the files, because the Pod's user and group are not known here.
      volumes:
        {{- if eq .Values.certificates "cert-manager" }}
        - name: serving-certs
          secret:
            secretName: {{ .name }}-serving-cert
            defaultMode: 0444
        {{- else if $isWitness }}
        # A witness that restarts while the API server is down finds its certificate here.
        - name: serving-certs
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- if $isWitness }}
        # On disk, so that the witness can still free its locks after a reboot of the node.
        - name: witness
          emptyDir: {sizeLimit: 1Mi}
        {{- end }}
        {{- with .Values.store.credentialsSecret }}
        - name: store-credentials
          secret:
            secretName: {{ quote . }}
            defaultMode: 0444
        {{- end }}
        {{- with .Values.registries.credentialsSecret }}
        - name: registry-credentials
          secret:
            secretName: {{ quote . }}
            defaultMode: 0444
            items:
              - key: .dockerconfigjson
                path: config.json
        {{- end }}
        {{- with .Values.registries.caConfigMap }}
        - name: registry-ca
          configMap:
            name: {{ quote . }}
            items:
              - key: {{ quote $.Values.registries.caKey }}
                path: ca.crt
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # Mounted only in the webhook container, not in injected containers.
        - name: api-access
          projected:
            defaultMode: 0444
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "hippocampus.selector" . | nindent 6 }}
{{- if not .Values.priorityClassName }}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ .name }}-high
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
value: 1000000000
# The replicas go first, and are evicted last. But they move and are updated without ending another Pod.
preemptionPolicy: Never
description: Guarded Pods cannot start without this webhook.
---
# Any Pod can name any PriorityClass. With this one, it would go before the Pods of other namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-priority
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: "*"
  validations:
    # `kubectl apply` leaves the class of an earlier version behind, which has the hook's name.
    - expression: >-
        !(object.spec.?priorityClassName.orValue('') in ['{{ .name }}-high', '{{ .name }}']) || request.namespace == '{{ .name }}'
      message: only Pods in the namespace {{ .name }} may use the PriorityClass {{ .name }}-high
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-priority
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-priority
  validationActions: [Deny]
{{- end }}
{{- end }}
