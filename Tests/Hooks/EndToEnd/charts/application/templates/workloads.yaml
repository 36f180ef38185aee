{{- range $name := .Values.components }}
{{- with $.Values }}
---
apiVersion: apps/v1
kind: {{ .kind }}
metadata:
  name: {{ $name }}
  labels: {app: scenario}
spec:
  replicas: 1
  {{- if eq .kind "Deployment" }}
  strategy: {type: {{ .strategy }}}
  {{- else }}
  serviceName: {{ $name }}
  {{- end }}
  selector:
    matchLabels: {app: scenario, component: {{ $name }}}
  template:
    metadata:
      labels: {app: scenario, component: {{ $name }}}
      annotations: {{ toJson .podAnnotations }}
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels: {component: {{ $name }}}
                topologyKey: kubernetes.io/hostname
      {{- if .initContainers }}
      initContainers:
        - name: configure
          image: {{ .image }}
          command: [sh, -c, "echo configured > /settings/passwd; /beat --file /heartbeats/{{ $name }} --name $HOSTNAME/init --lifetime 1"]
          volumeMounts:
            - {name: heartbeats, mountPath: /heartbeats}
            - {name: settings, mountPath: /settings}
      {{- end }}
      containers:
        - name: app
          image: {{ .image }}
          imagePullPolicy: {{ .pullPolicy }}
          env:
            - {name: COMPONENT, value: {{ $name }}}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {port: http}
            periodSeconds: 2
            timeoutSeconds: 10
          livenessProbe:
            httpGet: {port: http}
            initialDelaySeconds: 60
            timeoutSeconds: 10
          volumeMounts:
            - {name: heartbeats, mountPath: /heartbeats}
            {{- if .initContainers }}
            - {name: settings, mountPath: /etc/passwd, subPath: passwd}
            {{- end }}
            {{- if .claim }}
            - {name: data, mountPath: /data}
            {{- end }}
      volumes:
        - name: heartbeats
          hostPath: {path: {{ .folder }}}
        - name: settings
          emptyDir: {}
        {{- if .claim }}
        - name: data
          persistentVolumeClaim: {claimName: {{ .claim }}}
        {{- end }}
{{- end }}
{{- end }}
