#!/bin/sh
# Ollama 0.24.0 silently ignores `max_completion_tokens` on /v1/chat/completions, and generates up to the
# model's own limit. It obeys only `max_tokens`, which OpenAI has deprecated in favour of that field.
#
# Output seen:
#   max_tokens=3: 3 tokens
#   max_completion_tokens=3: 20 tokens
set -eu
folder=$(mktemp -d)
servers=
trap '[ -z "$servers" ] || kill $servers; wait; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/ollama" -c conda-forge 'ollama=0.24.0=cpu*' >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet openai==3.76.1 huggingface_hub==2.8.0
"$folder/venv/bin/hf" download --quiet HuggingFaceTB/SmolLM2-135M-Instruct --local-dir "$folder/model" \
  --include '*.json' --include model.safetensors --exclude '*/*' >/dev/null
export HOME="$folder" PATH="$folder/ollama/bin:$PATH" OLLAMA_HOST=127.0.0.1:15910 NO_PROXY=127.0.0.1
ollama serve >"$folder/log" 2>&1 &
servers=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused "http://$OLLAMA_HOST/"
printf 'FROM %s\nPARAMETER num_thread 1\nPARAMETER num_predict 20\n' "$folder/model" >"$folder/Modelfile"
ollama create small --file "$folder/Modelfile" >"$folder/create.log" 2>&1
"$folder/venv/bin/python" - <<'PYTHON'
import openai

client = openai.OpenAI(base_url="http://127.0.0.1:15910/v1", api_key="unused")
for field, expected in ("max_tokens", 3), ("max_completion_tokens", 20):
    response = client.chat.completions.create(
        model="small", temperature=0, messages=[{"role": "user", "content": "Tell a long story."}], **{field: 3})
    print(f"{field}=3: {response.usage.completion_tokens} tokens")
    assert response.usage.completion_tokens == expected
PYTHON
