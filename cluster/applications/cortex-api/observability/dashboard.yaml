about: Model requests, token usage, spend and provider health.
variables:
  namespace: cortex_connections
rows:
  - title: Requests
    panels:
      - title: Traffic
        about: Requests by endpoint and status class. `499` means that the client disconnected.
        unit: reqps
        stack: true
        queries:
          "{{endpoint}} {{status}}": sum by (endpoint, status) (rate(cortex_requests_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Errors
        about: The share of model responses that failed, including during a stream, and the share of 5xx responses.
        unit: percentunit
        queries:
          failed: sum(rate(gen_ai_server_request_duration_seconds_count{namespace=~"$namespace",error_type="failed"}[$__rate_interval])) / sum(rate(gen_ai_server_request_duration_seconds_count{namespace=~"$namespace"}[$__rate_interval]))
          5xx: sum(rate(cortex_requests_total{namespace=~"$namespace",status="5xx"}[$__rate_interval])) / sum(rate(cortex_requests_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Latency
        about: The median and 95th percentile of the time to first token, by model. This includes the provider's time.
        unit: s
        queries:
          "median: {{gen_ai_request_model}}": histogram_quantile(0.5, sum by (le, gen_ai_request_model) (rate(gen_ai_server_time_to_first_token_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
          "p95: {{gen_ai_request_model}}": histogram_quantile(0.95, sum by (le, gen_ai_request_model) (rate(gen_ai_server_time_to_first_token_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Saturation
        about: Client connections, requests in flight and open streams. --max-connections sets the limit per Pod.
        unit: short
        queries:
          connections: sum(cortex_connections{namespace=~"$namespace"})
          in flight: sum(cortex_requests_in_flight{namespace=~"$namespace"})
          streams: sum(cortex_open_streams{namespace=~"$namespace"})
      - title: Ready
        about: Ready and unready processes, as reported by `/readyz`.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="cortex-api"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="cortex-api"}) == 0)
  - title: Models and providers
    panels:
      - title: Tokens
        about: Input and output tokens by model.
        unit: cps
        stack: true
        queries:
          "{{model}} {{usage}}": sum by (model, usage) (rate(processed_tokens_total{namespace=~"$namespace",usage=~"input|output"}[$__rate_interval])) > 0
      - title: Provider responses
        about: Requests to providers by outcome, including retries.
        unit: reqps
        stack: true
        queries:
          "{{provider}} {{outcome}}": sum by (provider, outcome) (rate(cortex_provider_answers_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Budgets
        about: Requests refused because a token budget was used up, and requests not shared because Redis was unavailable.
        unit: reqps
        queries:
          refused: sum(rate(cortex_limited_requests_total{namespace=~"$namespace"}[$__rate_interval]))
          not counted: sum(rate(cortex_unshared_requests_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Interrupted streams
        about: Interrupted streams by cause. Clients that are still connected receive an error.
        unit: cps
        stack: true
        queries:
          "{{cause}}": sum by (cause) (rate(cortex_broken_streams_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Spend per hour
        about: In USD, or the currency of the prices file. Empty without prices.
        unit: short
        stack: true
        queries:
          "{{model}}": 3600 * sum by (model) (rate(cortex_spend_total{namespace=~"$namespace"}[$__rate_interval]))
