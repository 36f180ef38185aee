"""Fails when the pinned SDKs have a field, an event or a stop reason that nobody has classified.

After an upgrade of an SDK, decide what each new name means for prices, access and translation, change the
gateway if it needs that, and add the name here. Where a class can be observed, the gateway is checked too.
"""

import json
import re
import typing

import typing_extensions
from anthropic.types import beta
from openai.types import CompletionUsage, chat, responses

import shapes
from costs import MESSAGES, PRICE, CostCase
from hosted import APIS, CHAT, Reply
from hosted import MESSAGES as CLAUDE
from hosted import RESPONSES as OPENAI
from sdk_types import fields, has_fields, tags

REQUESTS = {
    "/v1/messages": beta.message_create_params.MessageCreateParamsBase,
    "/v1/chat/completions": chat.completion_create_params.CompletionCreateParamsBase,
    "/v1/responses": responses.response_create_params.ResponseCreateParamsBase,
}
REQUEST_FIELDS = {
    "changes the rates": "model service_tier speed inference_geo",
    "can name a stored object or a model; see IDENTIFIERS":
        "audio container conversation fallbacks input messages moderation previous_response_id prompt thread tools",
    "needs --allow-uncounted": "background background_options",
    "is a header, which the gateway removes once it has prices": "user_profile_id workspace_id",
    "has no effect without such a header": "billing_policy",
    "changes only the output, and the usage that the response reports": """
        access_programs betas cache_control compaction context_management diagnostics fallback_credit_token
        frequency_penalty function_call functions image include instructions logit_bias logprobs max_completion_tokens
        max_output_tokens max_tokens max_tool_calls mcp_servers metadata modalities n output_config parallel_tool_calls
        prediction presence_penalty prompt_cache_key prompt_cache_options prompt_cache_retention reasoning
        reasoning_effort response_format resumption safety_identifier seed server_timeout_minutes stop stop_sequences
        storage_routing store stream_options system temperature text thinking tool_choice top_logprobs top_p truncation
        user verbosity web_search_options""",
}
# The fields at any depth of a request whose names end in _id or _ids.
IDENTIFIERS = {
    "stored": "container_id file_id file_ids previous_response_id skill_id tunnel_id vector_store_ids video_id",
    "stored within a thread, and otherwise only for diagnostics": "previous_message_id",
    "reveals no content": "comparison_response_id connector_id continuation_id user_id user_profile_id workspace_id",
    "refers to a part of the same request":
        "approval_request_id call_id caller_id download_id tab_id tool_call_id tool_id tool_use_id",
}
USAGE_FIELDS = {
    "priced; see test_catalog.py": """
        audio_tokens cache_creation cache_creation_input_tokens cache_read_input_tokens cache_write_tokens
        cache_write_tokens_details cached_tokens completion_tokens completion_tokens_details ephemeral_1h_input_tokens
        image_gen image_tokens inference_geo input_tokens input_tokens_details iterations model num_requests output_tokens
        output_tokens_details prompt_tokens prompt_tokens_details reasoning_tokens server_tool_use service_tier speed
        text_tokens thinking_tokens total_tokens ttl_12h_tokens type web_search web_search_requests""",
    "part of a count that is priced": """
        accepted_prediction_tokens cached_image_tokens cached_text_tokens cached_tokens_details ephemeral_5m_input_tokens
        rejected_prediction_tokens ttl_30m_tokens""",
    "free": "fallback_credit reason remove_to_redeem status web_fetch_requests",
}
# A stream that is not translated keeps all of its events.
EVENTS = {
    "translated": """
        message_start message_delta message_stop content_block_start content_block_delta content_block_stop text_delta
        input_json_delta thinking_delta signature_delta error completed failed incomplete output_item.added output_item.done
        output_text.delta output_text.done refusal.delta refusal.done function_call_arguments.delta
        function_call_arguments.done reasoning_text.delta reasoning_text.done reasoning_summary_text.delta
        reasoning_summary_text.done""",
    "adds nothing to those": """
        created in_progress queued content_part.added content_part.done reasoning_summary_part.added
        reasoning_summary_part.done""",
    "left out, and the text keeps its meaning": """
        citations_delta output_text.annotation.added web_search_call.completed web_search_call.in_progress
        web_search_call.searching""",
    "belongs to a feature that no translated request has": """
        compaction_delta compaction.compacting audio.delta audio.done audio.transcript.delta audio.transcript.done
        code_interpreter_call_code.delta code_interpreter_call_code.done code_interpreter_call.completed
        code_interpreter_call.in_progress code_interpreter_call.interpreting file_search_call.completed
        file_search_call.in_progress file_search_call.searching shell_call_command.added shell_call_command.delta
        shell_call_command.done shell_call_output_content.delta shell_call_output_content.done
        image_generation_call.completed image_generation_call.generating image_generation_call.in_progress
        image_generation_call.partial_image mcp_call_arguments.delta mcp_call_arguments.done mcp_call.completed
        mcp_call.failed mcp_call.in_progress mcp_list_tools.completed mcp_list_tools.failed mcp_list_tools.in_progress
        custom_tool_call_input.delta custom_tool_call_input.done""",
}
# What a client of another API learns about a response with a tool call.
STOP_REASONS = {
    CLAUDE: {"success": "end_turn stop_sequence tool_use", "filtered": "refusal", "error": "schema_enforcement_failed",
             "cut off": "max_tokens model_context_window_exceeded pause_turn server_timeout compaction"},
    CHAT: {"success": "stop tool_calls function_call", "filtered": "content_filter", "cut off": "length"},
    OPENAI: {"filtered": "content_filter", "cut off": "max_output_tokens max_messages steered reasoning_deadline_exceeded"},
}
TIERS = {"standard": "auto default scale standard standard_only", "priced by name": "fast flex priority ultrafast",
         "not counted": "batch"}


def alternatives(kind):
    """Yields the classes and the literal values in a type, but not those in its fields."""
    if isinstance(kind, typing_extensions.TypeAliasType):
        yield from alternatives(kind.__value__)
    elif typing.get_origin(kind) is typing.Literal:
        yield from typing.get_args(kind)
    elif typing.get_origin(kind):
        for argument in typing.get_args(kind):
            yield from alternatives(argument)
    elif isinstance(kind, type) and has_fields(kind):
        yield kind


def all_fields(*kinds):
    """Returns the names of the fields at any depth."""
    pending, seen, names = list(kinds), set(), set()
    while pending:
        for kind in set(alternatives(pending.pop())) - seen:
            if isinstance(kind, type):
                seen.add(kind)
                names |= set(fields(kind))
                pending += [hint for hint, _ in fields(kind).values()]
    return names


def values(kind, field):
    return set(alternatives(fields(kind)[field][0]))


class Classified(CostCase):
    def assert_classified(self, names, classes):
        self.assertEqual(set(names), set(" ".join(classes.values()).split()))

    def test_request_fields(self):
        self.assert_classified((name for kind in REQUESTS.values() for name in fields(kind)), REQUEST_FIELDS)

    def test_identifiers(self):
        self.assert_classified((name for name in all_fields(*REQUESTS.values()) if re.search("_ids?$", name)), IDENTIFIERS)

    def test_usage_fields(self):
        self.assert_classified(
            all_fields(beta.BetaUsage, CompletionUsage, responses.ResponseUsage, responses.response.ToolUsage), USAGE_FIELDS)

    def test_events(self):
        kinds = beta.BetaRawMessageStreamEvent, beta.BetaRawContentBlockDelta, responses.ResponseStreamEvent
        self.assert_classified(
            (tag.removeprefix("response.") for kind in kinds for one in alternatives(kind) for tag in tags(one)), EVENTS)

    def test_stop_reasons(self):
        self.assert_classified(alternatives(beta.BetaStopReason), STOP_REASONS[CLAUDE])
        self.assert_classified(values(chat.chat_completion.Choice, "finish_reason"), STOP_REASONS[CHAT])
        self.assert_classified(values(responses.response.IncompleteDetails, "reason"), STOP_REASONS[OPENAI])

    def test_tiers(self):
        kinds = *REQUESTS.values(), beta.BetaUsage, chat.ChatCompletion, responses.Response
        self.assert_classified(set().union(*(values(kind, "service_tier") for kind in kinds)), TIERS)


class Observed(CostCase):
    def post(self, gateway, path, **more):
        prompt = {"input": "Hi."} if path == OPENAI.path else {"messages": MESSAGES, "max_tokens": 99}
        return self.wire(gateway).post(path, {"model": "gpt-4.1", **prompt, **more}, X_Api_Key="ada")

    def test_stored_objects_need_an_owner(self):
        gateway = self.priced()
        references = [{"tools": [{name: "id"}]} for name in IDENTIFIERS["stored"].split()]
        for path in REQUESTS:
            for more in *references, {"thread": {"type": "continue", "previous_message_id": "msg_1"}}:
                status, body = self.post(gateway, path, **more).response()
                self.assertEqual(status, 404, more)
                self.assertIn(b"only for the user who received it", body)
        self.assertEqual(self.provider.requests, [])

    def test_a_tool_that_the_history_adds_cannot_name_a_model(self):
        gateway, tool = self.priced(), {"type": "any", "model": "o3"}
        self.assert_error(self.post(gateway, OPENAI.path, input=[{"type": "additional_tools", "tools": [tool]}]), 403)
        addition = {"role": "system", "content": [{"type": "tool_addition", "tool": {"definition": tool}}]}
        self.assertEqual(self.post(gateway, CLAUDE.path, messages=[addition]).response()[0], 403)

    def test_standard_tiers_need_no_price(self):
        gateway = self.priced("--budget", 100)
        for tier in TIERS["standard"].split():
            self.assertEqual(self.post(gateway, CHAT.path, service_tier=tier).response()[0], 200)

    @staticmethod
    def stopping(upstream, reason):
        """A script for a tool call that ends with a stop reason."""
        def script(request):
            body, events = upstream.write(request.json, Reply([("call", "call_a", "f", {})], "length"))
            known = {CLAUDE: "max_tokens", CHAT: "length", OPENAI: "max_output_tokens"}[upstream]
            body, events = json.loads(json.dumps([body, events]).replace(f'"{known}"', f'"{reason}"'))
            return shapes.stream(*upstream.encode(events), done=False) if request.json.get("stream") else shapes.buffered(body)
        return script

    @staticmethod
    def outcome(status, body):
        for outcome, pattern in (
                ("error", rb"did not complete its response"), ("filtered", rb'reason":"(content_filter|refusal)"'),
                ("cut off", rb'reason":"(length|max_tokens|max_output_tokens)"')):
            if re.search(pattern, body):
                return outcome
        return "success" if status == 200 else body

    def test_each_stop_reason_keeps_its_meaning_and_is_charged(self):
        for upstream, classes in STOP_REASONS.items():
            gateway, count = self.priced("--upstream-apis", upstream.name, prices=[PRICE]), 0
            reasons = {reason: outcome for outcome, names in classes.items() for reason in names.split()}
            reasons["not_invented_yet"] = "cut off" if upstream is OPENAI else "error"
            for reason, outcome in reasons.items():
                for client in set(APIS) - {upstream}:
                    for stream in False, True:
                        with self.subTest(upstream=upstream.name, reason=reason, client=client.name, stream=stream):
                            self.provider.enqueue(self.stopping(upstream, reason))
                            status, body = self.post(gateway, client.path, stream=stream).response()
                            self.assertEqual(self.outcome(status, body), outcome)
                            count += 1
                            self.assertEqual(self.spend(gateway)["models"][0]["requests"], count)
                            if outcome == "error":
                                self.assertNotRegex(body, rb'output_item\.done|reason":"tool_')

    def test_an_agent_runs_no_tool_after_an_unknown_stop_reason(self):
        for upstream in CHAT, CLAUDE:
            gateway = self.priced("--upstream-apis", upstream.name)
            self.provider.reset()
            self.provider.script_model("gpt-4.1", self.stopping(upstream, "not_invented_yet"))
            request = {"model": "gpt-4.1", "messages": MESSAGES}
            wire = self.wire(gateway).post(CHAT.path, request, X_Api_Key="ada", Cortex_Mode="true")
            self.assertIn("not_invented_yet", self.assert_error(wire, 502)["message"])
            self.assertNotIn(b"call_a", b"".join(request.body for request in self.provider.requests))
