{{- include "hippocampus.forEachHook" (list . "hippocampus.deployment") }}
{{- define "hippocampus.deployment" -}}
{{- $usesLeases := eq .Values.store.type "kubernetes" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels: {{- include "hippocampus.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "hippocampus.labels" . | nindent 8 }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
    spec:
      serviceAccountName: {{ .name }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      priorityClassName: {{ .Values.priorityClassName | default .name | quote }}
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
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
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
              value: {{ quote $value }}
            {{- end }}
          ports:
            - name: webhook
              containerPort: 9443
              protocol: TCP
            - name: metrics
              containerPort: 8080
              protocol: TCP
            - name: probes
              containerPort: 8081
              protocol: TCP
            {{- if $usesLeases }}
            - name: store
              containerPort: 9444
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            {{- if eq .Values.certificates "cert-manager" }}
            - name: serving-certs
              mountPath: /var/k8s-webhook-server/serving-certs
              readOnly: true
            {{- end }}
            {{- if .Values.store.credentialsSecret }}
            - name: store-credentials
              mountPath: /var/run/secrets/store
              readOnly: true
            {{- end }}
            - name: api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      volumes:
        {{- if eq .Values.certificates "cert-manager" }}
        - name: serving-certs
          secret:
            secretName: {{ .name }}-serving-cert
            defaultMode: 0440
        {{- end }}
        {{- with .Values.store.credentialsSecret }}
        - name: store-credentials
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        # Mounted only in the webhook container, not in injected containers.
        - name: api-access
          projected:
            defaultMode: 0440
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
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
value: 1000000000
description: Guarded Pods cannot start without this webhook.
{{- end }}
{{- end }}
