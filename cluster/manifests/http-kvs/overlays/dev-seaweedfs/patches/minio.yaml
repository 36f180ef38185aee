# Applies to everything that the target selects. kind and name are required but ignored.
$patch: delete
apiVersion: v1
kind: Any
metadata:
  name: any
