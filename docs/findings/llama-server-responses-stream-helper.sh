#!/bin/sh
# llama-server 9222 streams /v1/responses without required fields: `response.created` has no `output`, and
# no event has `output_index`. The stream helper of openai 3.76.1 (Python) therefore raises on a plain text
# response. It reads Ollama's stream of the same model.
#
# Output seen:
#   Ollama: output True, output_index True, helper completed
#   llama-server: output False, output_index False, helper raises
set -eu
folder=$(mktemp -d)
servers=
trap '[ -z "$servers" ] || kill $servers; wait; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/ollama" -c conda-forge 'ollama=0.24.0=cpu*' >/dev/null
micromamba create --quiet --yes -p "$folder/llama" -c conda-forge 'llama.cpp=9222=cpu*' >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet openai==3.76.1 huggingface_hub==2.8.0
"$folder/venv/bin/hf" download --quiet HuggingFaceTB/SmolLM2-135M-Instruct --local-dir "$folder/model" \
  --include '*.json' --include model.safetensors --exclude '*/*' >/dev/null
export HOME="$folder" PATH="$folder/ollama/bin:$PATH" OLLAMA_HOST=127.0.0.1:15914 NO_PROXY=127.0.0.1
ollama serve >"$folder/log" 2>&1 &
servers=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused "http://$OLLAMA_HOST/"
printf 'FROM %s\nPARAMETER num_thread 1\nPARAMETER num_predict 20\n' "$folder/model" >"$folder/Modelfile"
ollama create small --file "$folder/Modelfile" >"$folder/create.log" 2>&1
"$folder/llama/bin/llama-server" --threads 1 --ctx-size 512 --port 15915 \
  --model "$(ollama show --modelfile small | sed -n 's/^FROM //p')" >"$folder/llama.log" 2>&1 &
servers="$servers $!"
curl --silent --fail --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:15915/health
"$folder/venv/bin/python" - <<'PYTHON'
import openai

request = {"model": "small", "input": "Say hello.", "max_output_tokens": 16}
for name, port, expected in ("Ollama", 15914, (True, True, "completed")), ("llama-server", 15915, (False, False, "raises")):
    client = openai.OpenAI(base_url=f"http://127.0.0.1:{port}/v1", api_key="unused")
    events = [event.to_dict() for event in client.responses.create(**request, stream=True)]
    try:
        with client.responses.stream(**request) as stream:
            helper = stream.get_final_response().status
    except (AttributeError, TypeError):
        helper = "raises"
    seen = "output" in events[0]["response"], any("output_index" in event for event in events), helper
    print("{}: output {}, output_index {}, helper {}".format(name, *seen))
    assert seen == expected
PYTHON
