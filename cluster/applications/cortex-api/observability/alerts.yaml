# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: cortex-api
    rules:
      - alert: CortexGone
        expr: |
          count by (namespace) (last_over_time(cortex_connections[1d]))
          unless
          count by (namespace) (cortex_connections)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No cortex-api replica is running in {{ $labels.namespace }}
          description: >-
            Clients cannot reach their models. Check the Pods:
            kubectl -n {{ $labels.namespace }} get pods
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-program-is-gone

      - alert: CortexErrors
        # Counts failed responses, including mid-stream failures, and requests that never reached a
        # provider.
        expr: |
          (
            sum by (namespace) (rate(gen_ai_server_request_duration_seconds_count{error_type="failed"}[5m]))
            / sum by (namespace) (rate(gen_ai_server_request_duration_seconds_count[5m])) > 0.05
            and
            sum by (namespace) (increase(gen_ai_server_request_duration_seconds_count{error_type="failed"}[5m])) > 10
          )
          or
          (
            sum by (namespace) (rate(cortex_requests_total{status="5xx"}[5m]))
            / sum by (namespace) (rate(cortex_requests_total[5m])) > 0.05
            and
            sum by (namespace) (increase(cortex_requests_total{status="5xx"}[5m])) > 10
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests to cortex-api in {{ $labels.namespace }} fail"
          description: >-
            Clients get errors or truncated responses. The dashboard shows whether a provider causes
            this. Otherwise, the gateway's log has the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexerrors

      - alert: CortexProviderAway
        expr: |
          sum by (namespace, provider) (rate(cortex_provider_answers_total{outcome=~"401|429|5..|not_connected|timed_out|closed|malformed|busy"}[5m]))
          / sum by (namespace, provider) (rate(cortex_provider_answers_total[5m])) > 0.5
          and
          sum by (namespace, provider) (increase(cortex_provider_answers_total[5m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests to the provider {{ $labels.provider }} fail"
          description: >-
            Other providers take over, if there are any. Check the outcome on the dashboard: 401 is an
            invalid API key, 429 a rate limit, and not_connected a network problem.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-provider-cannot-be-reached

      - alert: CortexBudgetsNotShared
        expr: |
          min by (namespace) (cortex_budgets_shared) == 0
          or sum by (namespace) (increase(cortex_unshared_requests_total[2m])) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} is not sharing budgets
          description: >-
            Redis is unavailable, so each replica counts budgets alone. Restore Redis.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-budget-store-is-unavailable-each-replica-counts-alone

      - alert: CortexRedisLostData
        expr: sum by (namespace) (increase(cortex_redis_losses_total[30m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The Redis of cortex-api in {{ $labels.namespace }} has lost data
          description: >-
            Replicas have restored the budgets that they knew. Other budgets, the spend reports, the
            personal keys and the owners of IDs lack what was lost. Check the persistence of Redis.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexredislostdata

      - alert: CortexStateUnsaved
        expr: max by (namespace) (cortex_state_unsaved) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} cannot write its state file
          description: >-
            Budgets still apply, but a restart would lose the latest spend. The log has the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexstateunsaved

      - alert: CortexPricesOutdated
        expr: max by (namespace, source) (cortex_prices_outdated) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} cannot load its {{ $labels.source }} of prices
          description: >-
            Running replicas use the last good prices, but a new one does not become ready. The
            operator's page has the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexpricesoutdated

      - alert: CortexKeysOutdated
        expr: max by (namespace) (cortex_keys_outdated) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} cannot load its keys file
          description: >-
            Running replicas accept the last good keys, but a new one does not start. The operator's
            page has the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexkeysoutdated

      - alert: CortexIssuerKeysOutdated
        expr: max by (namespace) (cortex_issuer_keys_outdated) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} cannot load the keys of a token issuer
          description: >-
            Running replicas use the last set, but a new one refuses all tokens. The operator's
            page has the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexissuerkeysoutdated

      - alert: CortexBudgetNearlySpent
        expr: max by (namespace, scope, team, name) (max_over_time(cortex_budget_used_ratio[5m])) >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of a {{ $labels.scope }}'s budget is
            spent{{ with $labels.team }} in the team {{ . }}{{ end }}
          description: >-
            Once it is spent, requests for models that have a price fail until its period ends. The
            operator's page shows whose budget it is.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cortexbudgetnearlyspent
