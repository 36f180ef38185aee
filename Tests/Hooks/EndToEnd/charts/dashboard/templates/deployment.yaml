apiVersion: apps/v1
kind: Deployment
metadata:
  name: workload
  labels: {app: scenario}
spec:
  replicas: 1
  selector:
    matchLabels: {app: scenario}
  template:
    metadata:
      labels: {app: scenario}
      annotations:
        build: {{ .Values.build | quote }}
        checksum/settings: {{ include (print .Template.BasePath "/settings.yaml") . | sha256sum }}
        {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      initContainers:
        - name: proxy
          image: {{ .Values.sideImage }}
          restartPolicy: Always
          command: [sh, -c, "exec /beat --file /heartbeats/key --name $HOSTNAME/proxy"]
          volumeMounts:
            - {name: heartbeats, mountPath: /heartbeats}
      containers:
        - name: app
          image: {{ .Values.image }}
          imagePullPolicy: Always
          envFrom:
            - configMapRef: {name: settings}
          readinessProbe:
            httpGet: {port: 8080}
            periodSeconds: 2
            timeoutSeconds: 10
          volumeMounts:
            - {name: heartbeats, mountPath: /heartbeats}
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /tmp}
        - name: exporter
          image: {{ .Values.sideImage }}
          command: [sh, -c, "exec /beat --file /heartbeats/key --name $HOSTNAME/exporter --linger 1"]
          volumeMounts:
            - {name: heartbeats, mountPath: /heartbeats}
      volumes:
        - name: heartbeats
          hostPath: {path: {{ .Values.folder }}}
        - name: data
          persistentVolumeClaim: {claimName: {{ .Values.claim }}}
        - name: scratch
          emptyDir: {}
