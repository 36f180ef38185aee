apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  SETTING: {{ .Values.setting | quote }}
