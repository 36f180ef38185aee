"""Claude Code and Codex CLI, with their own prompts and tools, through a gateway with default settings.

Their requests have 9,000 to 14,000 tokens, more than the test model's context. The servers receive and
parse the whole request, but their chat templates show the model only the user's messages (Ollama) or
the question (llama-server). See recordings.py for how the servers are run or replayed.
"""

import json
import pathlib
import re
import subprocess
import sysconfig
import tempfile

import local_models
import shapes
from costs import CostCase
from hosted import MESSAGES, Reply
from recordings import RecordedCase
from servers import CLIENT_KEY, Case
from testbed import TIMEOUT

PACKAGES = pathlib.Path(sysconfig.get_path("purelib"))
PROMPT, ANSWER = "What is the capital of France?", "Paris|France"


class CodingClients:
    """Runs the clients in an empty home folder. Each method returns the final text of a turn."""

    def setUp(self):
        super().setUp()
        self.home = self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))

    def run_client(self, *command, **variables):
        result = subprocess.run(
            command, cwd=self.home, env={"HOME": self.home, "PATH": "/usr/bin:/bin", **variables},
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout.strip()

    def claude(self, gateway, *options):
        return self.run_client(
            PACKAGES / "claude_agent_sdk/_bundled/claude", "-p", PROMPT, *options,
            ANTHROPIC_BASE_URL=f"http://{gateway.address}", ANTHROPIC_API_KEY=CLIENT_KEY,
            CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC="1", CLAUDE_CODE_MAX_RETRIES="0")

    def codex(self, gateway, *options):
        provider = (f'name="cortex", base_url="{gateway.url}", env_key="CORTEX_API_KEY", '
                    "request_max_retries=0, stream_max_retries=0")
        return self.run_client(
            PACKAGES / "codex_cli_bin/bin/codex", "exec", "--skip-git-repo-check", "-c", "model_provider=cortex",
            "-c", "analytics.enabled=false", "-c", "features.plugins=false",
            "-c", f"model_providers.cortex={{{provider}}}", *options, PROMPT, CORTEX_API_KEY=CLIENT_KEY)


class Turns(CodingClients):
    def test_claude_code(self):
        with self.gateway() as gateway:
            self.assertRegex(self.claude(gateway, "--model", "greedy"), ANSWER)

    def test_codex(self):
        with self.gateway() as gateway:
            self.assertRegex(self.codex(gateway, "--model", "greedy"), ANSWER)


class ClientsOnOllama(Turns, RecordedCase):
    real_server = staticmethod(local_models.ollama)


class ClientsOnLlamaServer(Turns, RecordedCase):
    @staticmethod
    def real_server():
        template = (local_models.TEMPLATES / "qwen3_6.jinja").read_text()
        template = re.sub(r"(render_content\(.*\))\|trim", rf"'{PROMPT}' if '{PROMPT}' in \1 else ''", template)
        template = template.replace("if tools and", "if false and")
        return local_models.llama_server(template, "--reasoning-budget", 3)

    def test_codex_with_its_default_model_for_two_turns(self):
        # This model has its tools in an input item, and the second turn has reasoning in its history.
        with self.gateway() as gateway:
            self.assertRegex(self.codex(gateway), ANSWER)
            self.assertRegex(self.codex(gateway, "resume", "--last"), ANSWER)


class ClientsOnChatCompletionsOnly(Turns, RecordedCase):
    paths = {"/v1/chat/completions"}
    real_server = staticmethod(ClientsOnLlamaServer.real_server)


class ToolCalls(CodingClients, Case):
    """The test model cannot use the clients' tools, so a scripted one calls their shell."""

    def script(self, tool, arguments):
        def respond(request):
            if request.path != "/v1/chat/completions":
                return shapes.buffered(b"404 page not found", 404, kind="text/plain")
            results = [message["content"] for message in request.json["messages"] if message["role"] == "tool"]
            if results:
                return shapes.chat(f"The result: {results}")(request)
            return shapes.chat(tools=[(tool, json.dumps(arguments))])(request)

        self.provider.script_model("local", respond)

    def test_claude_code(self):
        self.script("Bash", {"command": "expr 1000 + 234"})
        self.assertIn("1234", self.claude(self.gateway, "--model", "local", "--allowedTools", "Bash"))

    def test_codex(self):
        self.script("exec_command", {"cmd": "expr 1000 + 234"})
        # Codex's sandbox needs user namespaces.
        self.assertIn("1234", self.codex(self.gateway, "--model", "local", "--sandbox", "danger-full-access"))

    def test_codex_with_only_a_base_url_compacts_its_history(self):
        def respond(request):
            if request.path != "/v1/chat/completions":
                return shapes.buffered(b"404 page not found", 404, kind="text/plain")
            if request.json.get("tool_choice") == "none":
                return shapes.chat("The sum was 1234.")(request)
            if b"The sum was 1234." in request.body:
                return shapes.chat("Continued from the summary.")(request)
            return shapes.chat(tools=[("exec_command", json.dumps({"cmd": "expr 1000 + 234"}))])(request)

        self.provider.script_model("small", respond)
        # Codex asks the server to compact only with its built-in provider. One round exceeds this limit.
        text = self.run_client(
            PACKAGES / "codex_cli_bin/bin/codex", "exec", "--skip-git-repo-check", "--model", "small",
            "--sandbox", "danger-full-access", "-c", "analytics.enabled=false", "-c", "features.plugins=false",
            "-c", f'openai_base_url="{self.gateway.url}"', "-c", "model_auto_compact_token_limit=30", PROMPT,
            CODEX_API_KEY=CLIENT_KEY)
        self.assertEqual(text, "Continued from the summary.")


class DefaultModels(CodingClients, CostCase):
    """Scripted providers behind a gateway that has only their key, the real model catalog and a small budget."""

    def serve(self, profile, respond):
        self.provider.script = respond
        self.addCleanup(delattr, self.provider, "script")
        return self.with_catalog("--upstream-profile", profile, "--budget", 5, "--budget-period", "day")

    @staticmethod
    def claude_with(words):
        """Generates a token for each word, up to the request's limit."""
        def respond(request):
            limit = request.json["max_tokens"]
            reply = Reply([("text", " ".join(words[:limit]))], "length" if limit < len(words) else "end")
            return shapes.stream(*MESSAGES.encode(MESSAGES.write(request.json, reply)[1]), done=False)
        return respond

    def assert_charged_for(self, gateway, model):
        self.assertEqual([(row["model"], row["cost"] > 0) for row in self.spend(gateway)["models"]], [(model, True)])
        self.assertFalse([name for name in gateway.metrics() if name.startswith("cortex_budget_refusals_total")])

    def test_claude_code(self):
        gateway = self.serve("anthropic", self.claude_with(["Paris"]))
        self.assertEqual(self.claude(gateway), "Paris")
        self.assert_charged_for(gateway, "claude-opus-5-6")

    def test_codex(self):
        gateway = self.serve("openai", lambda request: shapes.response(request, "Paris"))
        self.assertEqual(self.codex(gateway), "Paris")
        self.assert_charged_for(gateway, "gpt-6.1-sol")

    def test_codex_asks_once_when_its_budget_is_spent(self):
        gateway = self.with_catalog("--upstream-profile", "openai", "--budget", 0)
        with self.assertRaisesRegex(AssertionError, "budget of 0 USD per month is spent"):
            self.codex(gateway, "-c", "model_providers.cortex.stream_max_retries=5")
        self.assertEqual(gateway.metrics()['cortex_budget_refusals_total{reason="spent"}'], 1)

    def test_codex_gets_a_long_answer_from_claude(self):
        words = [f"w{number}" for number in range(12_000)]
        gateway = self.serve("anthropic", self.claude_with(words))
        for model in "claude-opus-5-5", "claude-opus-5-6":
            self.assertEqual(self.codex(gateway, "--model", model).split(), words)

    def test_codex_keeps_claudes_cache_when_its_sandbox_changes(self):
        gateway = self.serve("anthropic", self.claude_with(["Paris"]))
        self.codex(gateway, "--model", "claude-opus-5-5")
        self.codex(gateway, "--model", "claude-opus-5-5", "--sandbox", "danger-full-access", "resume", "--last")
        first, second = ([[block["text"] for block in section] for section in (
            request.json["system"], *(message["content"] for message in request.json["messages"]))]
            for request in self.provider.requests)
        self.assertEqual(second[:len(first)], first)
        self.assertIn("danger-full-access", "".join(second[-1]))
