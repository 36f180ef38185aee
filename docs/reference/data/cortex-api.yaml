include: [process]
metrics:
  cortex_requests_total{endpoint,status}: "Requests by status class, such as `2xx`. `499` means that the client disconnected."
  cortex_requests_in_flight: "Requests in progress."
  cortex_open_streams: "Responses that are being streamed."
  cortex_connections: "Open client connections."
  cortex_broken_streams_total{cause}: "Incomplete streams. `cause` is `client_left`, `provider_broke_off` (connection lost), `provider_timed_out`, `provider_failed` (error event), `provider_malformed`, `gateway_stopping` or `other`."
  cortex_request_body_bytes: "Bytes of buffered request bodies."
  gen_ai_server_request_duration_seconds{gen_ai_operation_name,gen_ai_request_model,error_type}: "Time from the request's headers to the end of the response. `error_type` is empty or `failed`."
  gen_ai_server_time_to_first_token_seconds{gen_ai_operation_name,gen_ai_request_model}: "Time from the request's headers to the first part of the response."
  gen_ai_client_token_usage{gen_ai_operation_name,gen_ai_request_model,gen_ai_token_type}: "Tokens per request. The type is `input` or `output`."
  processed_tokens_total{usage,model,user}: "Tokens used. `usage` is `input`, `cached_input`, `output` or `reasoning`. Without `--metrics-user-names`, only `anonymous` has the label `user`, here and below. Beyond 200 models, 2,000 users or 4,000 pairs, the label is `other`."
  cortex_provider_answers_total{provider,outcome}: "Requests to providers, by status or transport error, such as `not_connected`, `timed_out`, `closed`, `malformed`, `busy` or `cancelled`."
  cortex_provider_failovers_total{provider}: "Failovers, by the provider that failed."
  cortex_provider_skips_total{provider,reason}: "Requests that passed over a provider. `reason` is `missing_model` (it said so) or `unpriced` (the user has a budget)."
  cortex_provider_cooldowns_total{provider}: "Times that a provider's 429 response moved an API key to the end of the failover order."
  cortex_upstreams_reload_failures_total: "Reloads of the upstreams file that failed because it was invalid."
  cortex_provider_adaptations_total{provider}: "Requests that succeeded after the gateway changed something that the provider had rejected."
  cortex_failing_providers: "Providers that keep failing for at least one model. The operator's page names them."
  cortex_queued_requests: "Requests that wait because of a provider's concurrency limit."
  cortex_retries_total: "Requests that were retried after a delay."
  cortex_limited_requests_total: "Requests rejected by a token budget or a limit on requests per minute."
  cortex_spend_total{model,user}: "Money spent, in USD or the currency of the prices file."
  cortex_unpriced_requests_total{model,user}: "Requests served without a price."
  cortex_estimated_charges_total: "Charges whose usage was estimated, or for which the price of another model or tier stood in. Their log lines have `estimated`."
  cortex_budget_used_ratio{name,scope,team}: "The part of a budget that is spent in its period, once it has been used. `scope` is `user`, `key` or `team`. Without `--metrics-user-names`, users and keys have no `name`, and the value is the highest in their team."
  cortex_issuer_keys_outdated: "1 while the keys of a token issuer cannot be loaded, or none of them is usable."
  cortex_keys_outdated: "1 while the keys file is missing or invalid, and the last good keys apply."
  cortex_prices_outdated{source}: "1 while the latest version of the `catalog` or the prices `file` cannot be loaded, and the last good one applies."
  cortex_budget_refusals_total{reason}: "Requests rejected by a spending limit. `reason` is `spent`, `reserved` (by requests in flight) or `unpriced` (the model has no price)."
  cortex_unshared_requests_total: "Budget checks that a replica made alone, because Redis was unavailable."
  cortex_budgets_shared: "1 while Redis accepts writes. It exists only with `--redis-address`."
  cortex_redis_losses_total: "Times that this replica found Redis empty or behind."
  cortex_state_unsaved: "1 while the state file cannot be written. It exists only with such a file."
  cortex_tool_duration_seconds{tool,outcome}: "Duration of agents' tool calls."
tables:
  Endpoints:
    columns: ["Request", "Purpose"]
    note: >-
      Request bodies are limited to 32 MiB, and file uploads to 512 MiB. Other paths get status 404. If API keys or tokens are required, web pages may call it too (CORS). Without credentials, a page's origin must be in `--cors-origins`. The page and the reports on the monitor address follow `--operator-view`.
    rows:
      POST /v1/chat/completions: "OpenAI's Chat Completions API."
      POST /v1/responses: "OpenAI's Responses API."
      POST /v1/messages: "Anthropic's Messages API."
      POST /v1/messages/count_tokens: "The provider's token count if it has the Messages API, otherwise an estimate with the header `Cortex-Estimated: true`."
      GET /v1/realtime: "A WebSocket to the provider. Browsers send their key as the subprotocol `openai-insecure-api-key.KEY`."
      GET /v1/models: "The models of all upstreams that the user may use. A front end gets those of everyone whom it can name."
      GET /v1/spend: "The user's spend by model, key and the requests' `user`. `period` is `month`, `day` or a UTC date such as `2027-01`. Days are kept for 62 days, and months for a year."
      POST /v1/keys: "Creates a [personal key](../how-to/llm-personal-keys.md) with an optional `name`, and returns its secret as `key`. This and the next two need a token, and a person can send each 30 times a minute."
      GET /v1/keys: "The user's personal keys, with `id`, `name`, `created_at` and `expires_at`."
      DELETE /v1/keys/ID: "Revokes one of them, by its ID or name. The key itself works too, but proxies log URLs."
      POST /v1/…: "`completions`, `embeddings`, `rerank`, `alpha/search` (for Codex), `moderations`, `responses/input_tokens`, and OpenAI's paths for images, speech and transcription are forwarded."
      /v1/files, …: "Also `uploads`, `vector_stores`, `conversations`, `containers`, and stored responses and chat completions. With authentication, a user can only upload files, and use their own files, responses and containers by ID."
      /v1/batches, …: "Also `messages/batches`, `fine_tuning`, `evals`, `videos`, `assistants` and `threads`. They are closed with authentication. Creating them, or short-lived keys, requires `--allow-uncounted`."
      GET /: "On the monitor address, the operator's page."
      GET /spend: "On the monitor address, the spend of every user and team. If `has_more` is true, pass `last_id` as `after`."
      GET /spend.csv: "On the monitor address, the spend of a `period` by team, user, key, end user, model and upstream."
  Headers:
    columns: ["Header", "In", "Meaning"]
    rows:
      Authorization: ["request", "`Bearer` and the API key. `x-api-key` and `api-key` also work."]
      Cortex-Mode: ["request", "`true` runs the web agent, as does the model name `agent/MODEL`."]
      X-Session-Id: ["request", "Keeps requests on one upstream. Without a session or `prompt_cache_key`, the first user message selects the upstream. Stored state and a recent file come first."]
      Cortex-Ignored-Fields: ["response", "The top-level fields and cache markers that the gateway dropped, a changed reasoning effort, and `strict` for a schema that is not enforced. Dropped citations are not listed."]
      Cortex-Upstream: ["response", "The name of the upstream that responded."]
      X-RateLimit-Remaining-Tokens: ["response", "The rest of the user's token budget."]
  Error codes:
    columns: ["Code", "Status", "Meaning"]
    rows:
      untranslatable: ["400", "The provider's API has no equivalent for the field in `param`, such as `previous_response_id`, `logprobs`, `inference_geo` or a provider-run tool."]
      context_length_exceeded: ["400", "The prompt exceeds the model's context."]
      invalid_api_key: ["401", "The key is missing, unknown, revoked or expired."]
      insufficient_quota: ["402", "The spending limit is reached."]
      permission_denied: ["403", "The user is blocked or not admitted, or may not use this model or path."]
      model_not_priced: ["403", "The user has a spending limit, and no upstream has a price for the model, or for the tier, speed or region in `param`."]
      not_found: ["404", "The ID in the path or in `param` is not one that this user has received."]
      model_not_found: ["404", "No upstream serves the model."]
      key_name_in_use: ["409", "The user already has a key with this name."]
      too_many_keys: ["409", "The user has ten personal keys, or the gateway 20,000."]
      rate_limit_exceeded: ["429", "The token budget or the requests per minute are exhausted, or requests in flight have reserved the rest of the spending limit."]
      upstream_error: ["502", "The provider failed or is unreachable."]
      upstream_unavailable: ["503", "Too many requests wait for the provider, or Redis is unavailable."]
      server_overloaded: ["503", "Request bodies exceed `--max-body-bytes-in-flight`."]
      gateway_stopping: ["503", "The response outlasted the shutdown grace period."]
      upstream_timeout: ["504", "The provider did not respond in time."]
  Provider profiles:
    columns: ["Profile", "Version and source", "Checked", "APIs", "Selected by"]
    note: >-
      "Run" means tested against a real server. **"Replayed" profiles have never reached the real provider.** They were tested against scripted providers. A request for an unlisted API is translated to the first listed one.
    rows:
      openai: ["[2026-09](https://platform.openai.com/docs/api-reference)", "replayed", "chat, responses", "host"]
      azure: ["[2026-07](https://learn.microsoft.com/azure/ai-foundry/openai/how-to/reasoning)", "replayed", "chat, responses", "host"]
      anthropic: ["[2023-06-01](https://platform.claude.com/docs/en/build-with-claude/extended-thinking)", "replayed", "messages", "host"]
      gemini: ["[v1beta, 2026-08](https://ai.google.dev/gemini-api/docs/thought-signatures)", "replayed", "chat", "host"]
      deepseek: ["[V4, 2026-08](https://api-docs.deepseek.com/guides/thinking_mode)", "replayed", "chat", "host"]
      ollama: ["[0.24.0](https://docs.ollama.com/api/openai-compatibility)", "run", "chat, messages", "port 11434, or a response"]
      llama.cpp: ["[9222](https://github.com/ggml-org/llama.cpp/tree/master/tools/server)", "run", "chat", "name, or a response"]
      vllm: ["[0.19 to 0.25](https://github.com/vllm-project/vllm/issues/38488)", "replayed", "chat, responses", "name"]
      generic: ["[any](https://platform.openai.com/docs/api-reference)", "run", "chat, responses", "default"]
  Known behaviour of servers and clients:
    columns: ["Behaviour", "Version and source", "Checked", "What the gateway does"]
    note: >-
      If you list `responses` among the APIs of Ollama or llama.cpp, the gateway forwards these requests despite the faults below.
    rows:
      "llama-server ignores `text.format` in Responses.": ["[9222](https://github.com/ggml-org/llama.cpp/issues/21922)", "run", "Uses Chat Completions."]
      "llama-server reports a truncated response as `completed`.": ["[9222](https://github.com/ggml-org/llama.cpp/tree/master/tools/server)", "run", "Uses Chat Completions."]
      "llama-server refuses an image for a text model with status 500.": ["[9222](https://github.com/ggml-org/llama.cpp/tree/master/tools/server)", "run", "Responds with 400. An agent retries without its tool's image."]
      "llama-server ignores `json_object` without a schema.": ["[9222](https://github.com/ggml-org/llama.cpp/tree/master/tools/server)", "run", "Adds a schema for any object."]
      "llama-server and Ollama ignore a `tool_choice` that names a function.": ["[9222](https://github.com/ggml-org/llama.cpp/tree/master/tools/server), 0.24.0", "run", "Asks for JSON of the function's schema, and returns it as the call. With `required` and several tools, a response without a call is an error."]
      "Ollama ignores `output_config.format` in Messages.": ["[0.24.0](https://docs.ollama.com/api/anthropic-compatibility)", "run", "Uses Chat Completions."]
      "Ollama reports a truncated response as `completed`.": ["[0.24.0](https://docs.ollama.com/api/openai-compatibility)", "run", "Uses Chat Completions."]
      "Ollama ignores `previous_response_id`.": ["[0.24.0](https://docs.ollama.com/api/openai-compatibility)", "run", "Responds with 400."]
      "Ollama refuses the token IDs of LangChain's `OpenAIEmbeddings`.": ["[0.24.0](https://docs.ollama.com/api/openai-compatibility), langchain-openai 1.8.11", "run", "Names the setting that sends text."]
      "Claude Opus 5.5 refuses a `tool_choice` that requires a call.": ["[2023-06-01](https://github.com/maximhq/bifrost/issues/6903)", "replayed", "Uses the tool's schema as the output format, or adds an instruction."]
      "Claude refuses `minimum` and other keywords in a schema, and more than 20 strict tools.": ["[2023-06-01](https://platform.claude.com/docs/en/build-with-claude/structured-outputs)", "replayed", "Adapts the schema as anthropic 2.25.0 does, or does not have it enforced."]
      "Anthropic caches only with `cache_control`.": ["[2023-06-01](https://platform.claude.com/docs/en/build-with-claude/prompt-caching)", "replayed", "Forwards the client's markers."]
      "Codex CLI sends only `prompt_cache_key`, and expects caching.": ["[0.169.0](https://github.com/maximhq/bifrost/issues/2469)", "run", "Adds markers for Anthropic."]
      "Anthropic lacks `json_object`, which LangChain and pydantic-ai use.": ["[2023-06-01](https://platform.claude.com/docs/en/build-with-claude/structured-outputs), langchain-openai 1.8.11, pydantic-ai 2.82.0", "replayed", "Adds an instruction, and removes a Markdown fence. Only a schema guarantees valid JSON."]
      "Codex CLI retries a WebSocket on `/v1/responses` unless it gets 426.": ["[0.169.0](https://github.com/openai/codex/issues/43353)", "run", "Responds with 426."]
      "Codex CLI sends `compaction_trigger` when its history is full.": ["[0.169.0](https://github.com/openai/codex/pull/22809)", "run", "Returns the model's summary as one `compaction` item, which is not encrypted."]
      "Anthropic can begin a stream with `overloaded_error`.": ["[2023-06-01](https://github.com/musistudio/claude-code-router/issues/1759)", "replayed", "Fails over."]
      "DeepSeek reports missing credit with status 402.": ["[V4](https://api-docs.deepseek.com/quick_start/error_codes)", "replayed", "Fails over, or responds with 502."]
  Upstreams file:
    columns: ["Key", "Meaning"]
    note: >-
      `--upstreams` names a file of the form `{"upstreams": [ENTRY, …]}`. See the [example](../../cluster/applications/cortex-api/examples/upstreams.json).
    rows:
      name: "Identifies the upstream in metrics, logs and prices."
      base_url: "The URL of its API."
      key_file: "A file with its API key, reloaded when it changes."
      key_env: "An environment variable with its API key."
      keys: "Several API keys to balance across. Each has `key_file` or `key_env`, and an optional `weight`."
      weight: "Its share of conversations, 1 by default. 0 makes it a standby. If no upstream has a weight, they are tried in order."
      models: "The models that it serves, all by default. A trailing `*` matches any suffix."
      names: "Maps clients' model names to the upstream's. Responses have the upstream's."
      profile: "Its provider profile."
      apis: "A list of `chat`, `responses` or `messages` that replaces the profile's APIs."
      type: "`openai` (the default) or `azure`, where model names are deployments."
      api_version: "Azure's API version."
      cloud: "`aws`, `google` or `azure`, if the host name does not show it. Without a key, the gateway uses the Pod's identity there."
      headers: "Headers for every request, such as `anthropic-workspace-id`."
      catalog_provider: "What the model catalog puts before the names of its models, such as `together_ai` or `azure/eu`. By default, the host decides."
      max_input_tokens: "The longest prompt of its models, in place of what the catalog and the provider say."
      max_output_tokens: "The longest response of its models, likewise."
      max_concurrent: "The most requests in flight from each replica, without a limit by default."
      max_queued: "The most requests that wait for `max_concurrent`, 100 by default. Each waits for up to `--upstream-timeout`."
      ca_file: "A PEM file of the CAs to trust."
  API keys file:
    columns: ["Key", "Meaning"]
    note: >-
      `cortex-api keys` edits this file, which has the form `{"teams": {"NAME": TEAM}, "users": {"NAME": USER}, "keys": [KEY, …]}`. A user's name can be [a pattern](../how-to/llm-sign-in.md#say-who-may-enter) with one `*`. Two spellings of an address are one user, with the stricter limits and the first team. A user's fields replace those of the team. A key's apply in addition to the user's. If a new version has an invalid entry, only its revocations and blocks apply.
    rows:
      budget: "The spending limit of a user, of a key, or of a team's members together."
      budget_period: "`day` or `month`, in UTC."
      models: "The allowed models, all by default. A trailing `*` matches any suffix."
      tools: "What [agents](../how-to/llm-agents.md#grant-tools) may use. The default is `--agent-tools`, and none with a key."
      user_budget: "Of a team: each member's spending limit. The default is `--budget`."
      personal_keys: "Of a team: `true` lets its members [make their own keys](../how-to/llm-personal-keys.md)."
      personal_key_days: "Of a team: how many days those keys last, from 1 to 3650. The default is 30."
      team: "Of a user: one of `teams`. In a key, it sets the team of the owner."
      blocked: "Of a user: `true` refuses them on every way in."
      default_team: "Beside `teams`: the team of everyone whose record and token name none. It admits only a token that names it."
      revoked: "Beside `teams`: the SHA-256 hashes of personal keys that the gateway must refuse, and remove from its store."
      version: "Beside `teams`: the file's format, 1 by default. A later one is refused."
      sha256: "The key's SHA-256 hash in hexadecimal. This and the following are fields of a key."
      owner: "The user's name."
      name: "Identifies the key in logs and reports. The default is the start of its hash."
      requests_per_minute: "The most requests in any minute, on all replicas together."
      token_limit: "This key's tokens per interval."
      user_header: "Makes it the key of a front end, which must name a user in this header."
      expires: "The last valid day in UTC (`2027-01-31`), or a timestamp (`2027-01-31T12:00:00Z`)."
  Issuers file:
    columns: ["Key", "Meaning"]
    note: >-
      `--jwt-issuers` names a file of the form `{"issuers": [ENTRY, …]}`. See [Add another issuer](../how-to/llm-sign-in.md#add-another-issuer).
    rows:
      issuer: "What a token's claim `iss` must be."
      audiences: "A list, of which the claim `aud` must have one."
      keys: "The URL or file of its JSON Web Key Set. The default is the URL in its discovery document."
      user_claim: "The claim that names the user."
      user_prefix: "Put before its users' names: lowercase letters, digits, dots or hyphens, and then a colon."
      team_claim: "The claim that names the user's teams. Optional, and requires `teams`."
      teams: "The teams of the keys file that it may name."
  Prices file:
    columns: ["Key", "Meaning"]
    note: >-
      `--prices` names a file of the form `{"currency": "USD", "prices": [ENTRY, …]}`. Prices are per million tokens. Other than 0, they must be at least 0.001, or 0.0001 for cache reads. With a model catalog, the currency must be USD, and a price that an entry omits comes from the catalog before any default below applies. See the [example](../../cluster/applications/cortex-api/examples/prices.json).
    rows:
      model: "A name, or a prefix followed by `*`. The most specific match wins."
      upstream: "Limits the entry to one upstream, which must exist, and where it overrides general entries. Without an upstreams file, the only upstream is `default`."
      input: "Input tokens. Required without a catalog."
      output: "Output tokens. Required without a catalog. If both are 0, the model is free."
      cached_input: "Cache reads. Defaults to `input`."
      cache_write: "Cache writes. Defaults to `input`."
      cache_write_1h: "Writes to Anthropic's one-hour cache, or OpenAI's twelve-hour one. Defaults to `cache_write`."
      audio_input: "Defaults to `input`."
      cached_audio_input: "Defaults to `cached_input`."
      image_input: "Defaults to `input`."
      text_output: "The text in the output of a model for images. Defaults to `output`."
      audio_output: "Defaults to `output`."
      reasoning: "Defaults to `output`."
      service_tiers: "Maps a service tier, such as `flex` or `priority`, to its own prices. Claude's fast mode is the tier `fast`."
      long_prompts: "Maps a number of tokens to the prices of a request whose prompt is longer."
      regions: "Maps Anthropic's `inference_geo` to a factor, as in `{\"us\": 1.1}`."
      web_search: "The price of one search."
  MCP servers file:
    columns: ["Key", "Meaning"]
    note: >-
      `--mcp-servers` names a file of the form `{"mcpServers": {"NAME": ENTRY, …}}`. The model sees each tool as `NAME__tool`.
    rows:
      url: "The Streamable HTTP endpoint."
      headers: "Headers to send. `${NAME}` expands to an environment variable."
      tools: "The tools to offer, all by default."
      timeout: "The time limit for a call, such as `30s`."
  Agent credentials:
    columns: ["Variable", "Key in the Secret `cortex-api-agent`", "Access"]
    rows:
      GITHUB_TOKEN: ["`github-token`", "Read access to contents, issues and pull requests."]
      SLACK_BOT_TOKEN: ["`slack-bot-token`", "The scopes `channels:read`, `channels:history`, `users:read` and `files:read`. Invite the bot to each public channel."]
      GOOGLE_SERVICE_ACCOUNT_KEY: ["`google-service-account-key`", "The files that are shared with the service account."]
      GOOGLE_CLIENT_ID: ["`google-client-id`", "Acts as a person instead. Requires the next two."]
      GOOGLE_CLIENT_SECRET: ["`google-client-secret`", "The OAuth client's secret."]
      GOOGLE_PRE_ISSUED_REFRESH_TOKEN: ["`google-pre-issued-refresh-token`", "The scope `drive.readonly`."]
  Trace spans:
    columns: ["Span", "Covers"]
    note: >-
      Set `OTEL_EXPORTER_OTLP_ENDPOINT` to export spans as OTLP/HTTP with JSON. They follow OpenTelemetry's conventions for generative AI, and by default contain no prompts or responses.
    rows:
      chat MODEL: "One model call, including failover. Other operations are `embeddings`, `text_completion` and `generate_content`. The attribute `cortex.upstream.name` names the last upstream tried."
      invoke_agent: "An agent run, with its total usage."
      execute_tool NAME: "One tool call."
  Trace content:
    columns: ["Attribute", "Value"]
    note: >-
      With `OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT` set to `SPAN_ONLY` or `true`, a model call's span [also has these](../how-to/monitoring.md#record-prompts-and-answers). `NO_CONTENT` and `false` are the default. The values for events are refused.
    rows:
      gen_ai.input.messages: "The request's messages, as JSON of at most 64 KiB. An attachment or a part of an unknown type has the type `omitted`."
      gen_ai.system_instructions: "The system prompt of Messages or the instructions of Responses, as JSON of at most 32 KiB."
      gen_ai.output.messages: "The answer, as JSON of at most 64 KiB. If a stream breaks off, its `finish_reason` is `error`."
      cortex.content.truncated: "`true` if one of these is incomplete because of its size."
      user.id: "The user's name."
      cortex.team.name: "The user's team."
      cortex.key.name: "The API key's name, or else its ID."
