# Set your token issuer. This placeholder rejects every request.
apiVersion: security.istio.io/v1
kind: RequestAuthentication
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: cortex-api
      app.kubernetes.io/component: server
  jwtRules:
    - issuer: https://issuer.example.com
      jwksUri: https://issuer.example.com/.well-known/jwks.json
      audiences:
        - cortex-api
      # OpenAI and Anthropic clients send their API key in these headers. Send the token instead.
      fromHeaders:
        - name: Authorization
          prefix: "Bearer "
        - name: x-api-key
      # Identifies the user to charge. Istio strips this header from incoming requests.
      outputClaimToHeaders:
        - header: X-Auth-Request-User
          claim: sub
