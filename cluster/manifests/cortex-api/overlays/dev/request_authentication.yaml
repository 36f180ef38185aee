# cortex-api checks tokens itself; see patches/cortex_api.yaml. This rule is for your own
# AuthorizationPolicies, which can require the principal of a token in X-Mesh-Token.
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
      # Not Authorization: Envoy refuses anything but a JWT in a header that it reads, such as an API key.
      fromHeaders:
        - name: X-Mesh-Token
      # Istio strips these headers from incoming requests. Pods of earlier versions trust them, and
      # still run while this overlay rolls out.
      outputClaimToHeaders:
        - header: X-Auth-Request-User
          claim: sub
        - header: X-Auth-Request-Team
          claim: team
