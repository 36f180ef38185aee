apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      containers:
        - name: cortex-api
          env:
            - name: GOOGLE_SERVICE_ACCOUNT_KEY
              value: /var/run/secrets/google/service-account.json
            # Use either a service account or a user account, not both.
            - name: GOOGLE_CLIENT_ID
              $patch: delete
            - name: GOOGLE_CLIENT_SECRET
              $patch: delete
            - name: GOOGLE_PRE_ISSUED_REFRESH_TOKEN
              $patch: delete
          volumeMounts:
            - name: google
              mountPath: /var/run/secrets/google
              readOnly: true
      volumes:
        - name: google
          secret:
            secretName: cortex-api-agent
            defaultMode: 0440
            items:
              - key: google-service-account-key
                path: service-account.json
