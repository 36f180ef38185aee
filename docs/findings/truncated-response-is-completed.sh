#!/bin/sh
# Ollama 0.24.0 and llama-server 9222 report a response that `max_output_tokens` cut off as "completed" on
# /v1/responses, so a client cannot detect the truncation. OpenAI documents the status "incomplete" with
# the reason "max_output_tokens". Both servers do report it on /v1/chat/completions.
#
# Output seen:
#   Ollama: chat length, responses completed None, 16 tokens
#   llama-server: chat length, responses completed None, 16 tokens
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
export HOME="$folder" PATH="$folder/ollama/bin:$PATH" OLLAMA_HOST=127.0.0.1:15912 NO_PROXY=127.0.0.1
ollama serve >"$folder/log" 2>&1 &
servers=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused "http://$OLLAMA_HOST/"
printf 'FROM %s\nPARAMETER num_thread 1\nPARAMETER num_predict 20\n' "$folder/model" >"$folder/Modelfile"
ollama create small --file "$folder/Modelfile" >"$folder/create.log" 2>&1
"$folder/llama/bin/llama-server" --threads 1 --ctx-size 512 --port 15913 \
  --model "$(ollama show --modelfile small | sed -n 's/^FROM //p')" >"$folder/llama.log" 2>&1 &
servers="$servers $!"
curl --silent --fail --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:15913/health
"$folder/venv/bin/python" - <<'PYTHON'
import openai

story = [{"role": "user", "content": "Tell a long story."}]
for name, port in ("Ollama", 15912), ("llama-server", 15913):
    client = openai.OpenAI(base_url=f"http://127.0.0.1:{port}/v1", api_key="unused")
    chat = client.chat.completions.create(model="small", temperature=0, messages=story, max_tokens=16)
    response = client.responses.create(model="small", temperature=0, input=story, max_output_tokens=16)
    seen = chat.choices[0].finish_reason, response.status, response.incomplete_details, response.usage.output_tokens
    print("{}: chat {}, responses {} {}, {} tokens".format(name, *seen))
    assert seen == ("length", "completed", None, 16)
PYTHON
