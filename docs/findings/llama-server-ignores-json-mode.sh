#!/bin/sh
# llama-server 9222 accepts the response format `json_object` in /v1/chat/completions, and responds with
# prose. The output is constrained only if the format also has a `schema`, which OpenAI's API lacks.
#
# Output seen:
#   without schema: prose
#   with schema: JSON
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
export HOME="$folder" PATH="$folder/ollama/bin:$PATH" OLLAMA_HOST=127.0.0.1:15918 NO_PROXY=127.0.0.1
ollama serve >"$folder/log" 2>&1 &
servers=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused "http://$OLLAMA_HOST/"
printf 'FROM %s\nPARAMETER num_thread 1\nPARAMETER num_predict 20\n' "$folder/model" >"$folder/Modelfile"
ollama create small --file "$folder/Modelfile" >"$folder/create.log" 2>&1
"$folder/llama/bin/llama-server" --threads 1 --ctx-size 512 --port 15919 \
  --model "$(ollama show --modelfile small | sed -n 's/^FROM //p')" >"$folder/llama.log" 2>&1 &
servers="$servers $!"
curl --silent --fail --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:15919/health
"$folder/venv/bin/python" - <<'PYTHON'
import openai

client = openai.OpenAI(base_url="http://127.0.0.1:15919/v1", api_key="unused")
for name, extra, expected in ("without", {}, "prose"), ("with", {"schema": {"type": "object"}}, "JSON"):
    text = client.chat.completions.create(
        model="small", messages=[{"role": "user", "content": "What is JSON good for?"}], max_tokens=16,
        temperature=0, response_format={"type": "json_object", **extra}).choices[0].message.content
    seen = "JSON" if text.lstrip().startswith("{") else "prose"
    print(f"{name} schema: {seen}")
    assert seen == expected, text
PYTHON
