# Set your token issuer. This placeholder rejects every request.
apiVersion: security.istio.io/v1
kind: RequestAuthentication
metadata:
  name: http-kvs
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: http-kvs
      app.kubernetes.io/component: server
  jwtRules:
    - issuer: https://issuer.example.com
      jwksUri: https://issuer.example.com/.well-known/jwks.json
      audiences:
        - http-kvs
