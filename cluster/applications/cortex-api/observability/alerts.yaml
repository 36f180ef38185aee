# Prometheus alerting rules. See docs/observability.md for setup and prerequisites.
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
          summary: No cortex-api is left in {{ $labels.namespace }}
          description: >-
            No application reaches its models. Look at its Pods first:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: cluster/applications/cortex-api/README.md#alerts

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
            Clients get errors, or answers that break off. See on the dashboard whether a provider fails,
            and how; if none does, the log of cortex-api has the reason.
          runbook: cluster/applications/cortex-api/README.md#alerts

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
            The next provider answers in its place, if there is one. See on the dashboard how it fails: 401
            is the server's key, 429 the account's limits, not_connected the way there.
          runbook: cluster/applications/cortex-api/README.md#alerts

      - alert: CortexUncounted
        expr: |
          sum by (namespace) (increase(cortex_unlimited_requests_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: cortex-api in {{ $labels.namespace }} serves without limits
          description: >-
            Its Redis does not answer: users may spend any number of tokens, and streams may not be
            resumable. Bring Redis back.
          runbook: cluster/applications/cortex-api/README.md#alerts

      - alert: CortexFlexOff
        # The breaker reopens whenever a flex request fails. Without flex requests the gauge stays
        # at 1.
        expr: |
          max by (namespace) (max_over_time(cortex_flex_breaker_state[10m])) == 2
          and
          min by (namespace) (min_over_time(cortex_flex_breaker_state[10m])) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: No request of cortex-api in {{ $labels.namespace }} has got cheap processing for an hour
          description: >-
            Flex fails at the provider or is far too slow, so these requests go out at the price of the
            fallback tier. Look at the provider's status, and at what that costs.
          runbook: cluster/applications/cortex-api/README.md#alerts
