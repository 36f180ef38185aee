"""A provider's account, in which anyone can use every stored response, item and file.

It follows https://platform.openai.com/docs/guides/conversation-state, and stands in for OpenAI.
"""

import json
import re
import secrets

import shapes
from hosted import RESPONSES, Reply


class Account:
    """The script for all requests to one provider."""

    has_projects = False

    def __init__(self, provider):
        # The API key that each object was made with. Each key is a project of its own.
        self.ids, self.projects, self.project = set(), {}, None
        for model in None, "gpt-4.1":
            provider.script_model(model, self.respond)

    def new(self, prefix):
        self.ids.add(name := prefix + secrets.token_hex(12))
        self.projects[name] = self.project
        return name

    def respond(self, request):
        self.project = request.value("authorization")
        for name in re.findall(r"(?:file-|resp_|sealed_)[0-9a-f]{24}", request.path + request.body.decode(errors="replace")):
            if self.has_projects and self.projects.get(name) != self.project:
                return shapes.error(400, f"{name} was not found.")
        parts = request.path.split("/")[2:]
        if parts == ["files"]:
            return shapes.buffered({"id": self.new("file-"), "object": "file", "data": []})
        if parts == ["responses"]:
            return self.generate(request.json)
        if parts[0] in ("files", "responses", "containers") and parts[1] != "input_tokens":
            return shapes.buffered({"id": parts[1]}) if parts[1] in self.ids else shapes.error(404, "No such object.")
        return shapes.buffered({"input_tokens": 1})

    def generate(self, params):
        """Calls the first function if it has no result yet, and otherwise answers with that result."""
        if params.get("previous_response_id") not in (None, *self.ids):
            return shapes.error(400, "Previous response not found.", code="previous_response_not_found")
        results = [item["output"] for item in params["input"] if isinstance(item, dict) and "output" in item]
        functions = [tool["name"] for tool in params.get("tools", ()) if tool["type"] == "function"]
        part = ("call", "call_1", functions[0], {"city": "Oslo"}) if functions and not results else ("text", f"So: {results}")
        body, events = RESPONSES.write(params, Reply([("reasoning", "Hm."), part]))
        if any(tool["type"] == "code_interpreter" for tool in params.get("tools", ())):
            body["output"][-1]["content"][0]["annotations"] = [
                {"type": "container_file_citation", "container_id": self.new("cntr_"), "file_id": self.new("cfile_")}]
            body["output"].append({"id": "sh_1", "type": "shell_call", "environment": {"container_id": self.new("cntr_")}})
        if self.has_projects:
            body["output"][0]["encrypted_content"] = self.new("sealed_")
        text = json.dumps([body, events])
        for old in body["id"], *(item["id"] for item in body["output"]):
            text = text.replace(f'"{old}"', f'"{self.new(old.partition("_")[0] + "_")}"')
        body, events = json.loads(text)
        return shapes.stream(*RESPONSES.encode(events), done=False) if params.get("stream") else shapes.buffered(body)
