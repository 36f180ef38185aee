# Turns agents on; see docs/how-to/llm-agents.md. Only accounts in the Secret are offered to them.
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
            - name: AGENT_MODELS
              value: "*"
            # For every user whose record and team in keys.json name no tools. Grant accounts there,
            # with `cortex-api keys team NAME --tools web,search,github`.
            - name: AGENT_TOOLS
              value: web,search
            - name: MCP_SERVERS
              value: /etc/cortex-api/mcp_servers.json
            - name: GITHUB_TOKEN
              valueFrom:
                secretKeyRef:
                  name: cortex-api-agent
                  key: github-token
                  optional: true
            - name: SLACK_BOT_TOKEN
              valueFrom:
                secretKeyRef:
                  name: cortex-api-agent
                  key: slack-bot-token
                  optional: true
            # Set all three or none.
            - name: GOOGLE_CLIENT_ID
              valueFrom:
                secretKeyRef:
                  name: cortex-api-agent
                  key: google-client-id
                  optional: true
            - name: GOOGLE_CLIENT_SECRET
              valueFrom:
                secretKeyRef:
                  name: cortex-api-agent
                  key: google-client-secret
                  optional: true
            - name: GOOGLE_PRE_ISSUED_REFRESH_TOKEN
              valueFrom:
                secretKeyRef:
                  name: cortex-api-agent
                  key: google-pre-issued-refresh-token
                  optional: true
          volumeMounts:
            - name: mcp-servers
              mountPath: /etc/cortex-api
              readOnly: true
      volumes:
        - name: mcp-servers
          configMap:
            name: cortex-api-mcp-servers
