about: What applications ask of their models through cortex-api, what it costs, and how providers do.
variables:
  namespace: cortex_connections
rows:
  - title: Requests
    panels:
      - title: Traffic
        about: Requests by endpoint and class of status. `499` is a client that left.
        unit: reqps
        stack: true
        queries:
          "{{endpoint}} {{status}}": sum by (endpoint, status) (rate(cortex_requests_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Errors
        about: The share of answers that failed, also in the middle of a stream, and of requests answered with 5xx.
        unit: percentunit
        queries:
          failed: sum(rate(gen_ai_server_request_duration_seconds_count{namespace=~"$namespace",error_type="failed"}[$__rate_interval])) / sum(rate(gen_ai_server_request_duration_seconds_count{namespace=~"$namespace"}[$__rate_interval]))
          5xx: sum(rate(cortex_requests_total{namespace=~"$namespace",status="5xx"}[$__rate_interval])) / sum(rate(cortex_requests_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Latency
        about: Until the first part of an answer, for half and for 95 % of requests, by model. Nearly all of it is the provider's.
        unit: s
        queries:
          "median: {{gen_ai_request_model}}": histogram_quantile(0.5, sum by (le, gen_ai_request_model) (rate(gen_ai_server_time_to_first_token_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
          "95 %: {{gen_ai_request_model}}": histogram_quantile(0.95, sum by (le, gen_ai_request_model) (rate(gen_ai_server_time_to_first_token_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Saturation
        about: Connections of clients, requests without a whole answer, and streams among them. --max-connections is the limit, for each Pod.
        unit: short
        queries:
          connections: sum(cortex_connections{namespace=~"$namespace"})
          in flight: sum(cortex_requests_in_flight{namespace=~"$namespace"})
          streams: sum(cortex_open_streams{namespace=~"$namespace"})
      - title: Ready
        about: Processes that take work, and those that live but do not, as `/readyz` says.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="cortex-api"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="cortex-api"}) == 0)
  - title: Models and providers
    panels:
      - title: Tokens
        about: By model, prompts and answers.
        unit: cps
        stack: true
        queries:
          "{{model}} {{usage}}": sum by (model, usage) (rate(processed_tokens_total{namespace=~"$namespace",usage=~"input|output"}[$__rate_interval])) > 0
      - title: Answers of providers
        about: Attempts, by what came of them.
        unit: reqps
        stack: true
        queries:
          "{{provider}} {{outcome}}": sum by (provider, outcome) (rate(cortex_provider_answers_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Budgets
        about: Requests refused as their user's tokens are spent, and requests that were not counted as Redis was away.
        unit: reqps
        queries:
          refused: sum(rate(cortex_limited_requests_total{namespace=~"$namespace"}[$__rate_interval]))
          not counted: sum(rate(cortex_unlimited_requests_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Flex
        about: "The breaker. 0: flex is asked for; 1: one request tries it; 2: it is not."
        unit: short
        queries:
          "{{namespace}}": max by (namespace) (cortex_flex_breaker_state{namespace=~"$namespace"})
      - title: Streams that broke off
        about: By cause. Clients were told so, unless they had left.
        unit: cps
        stack: true
        queries:
          "{{cause}}": sum by (cause) (rate(cortex_broken_streams_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Streams without their clients
        about: Those that go on, and clients that came back and wait for the next event.
        unit: short
        queries:
          go on: sum(cortex_unattended_streams{namespace=~"$namespace"})
          came back: sum(cortex_buffer_readers{namespace=~"$namespace"})
      - title: Buffer of streams
        about: Events in memory, or on their way to Redis. --sse-buffer-max-bytes is the limit, for each Pod.
        unit: bytes
        queries:
          "{{pod}}": sum by (pod) (cortex_buffer_bytes{namespace=~"$namespace"})
      - title: Spend per hour
        about: In the currency of the prices file. Empty without --prices.
        unit: short
        stack: true
        queries:
          "{{model}}": 3600 * sum by (model) (rate(cortex_spend_total{namespace=~"$namespace"}[$__rate_interval]))
