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
      # Istio strips these headers from incoming requests.
      outputClaimToHeaders:
        # The user to charge. Choose the claim with the name that keys and front ends use, such as email.
        - header: X-Auth-Request-User
          claim: sub
        # One of the teams in keys.json, as a string. A token without this claim gives no team.
        - header: X-Auth-Request-Team
          claim: team
