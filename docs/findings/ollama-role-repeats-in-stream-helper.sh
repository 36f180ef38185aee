#!/bin/sh
# Ollama 0.24.0 sends `"role": "assistant"` in every chunk of a chat completion, and the stream helper of
# openai 3.76.1 (Python) concatenates the strings. A client that appends the final message to its history
# sends that role back. Ollama accepts it, and puts it into the model's prompt.
#
# Output seen:
#   role: assistantassistantassistantassistant
#   prompt tokens with that role: 32, with "assistant": 26
set -eu
folder=$(mktemp -d)
servers=
trap '[ -z "$servers" ] || kill $servers; wait; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/ollama" -c conda-forge 'ollama=0.24.0=cpu*' >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet openai==3.76.1 huggingface_hub==2.8.0
"$folder/venv/bin/hf" download --quiet HuggingFaceTB/SmolLM2-135M-Instruct --local-dir "$folder/model" \
  --include '*.json' --include model.safetensors --exclude '*/*' >/dev/null
export HOME="$folder" PATH="$folder/ollama/bin:$PATH" OLLAMA_HOST=127.0.0.1:15916 NO_PROXY=127.0.0.1
ollama serve >"$folder/log" 2>&1 &
servers=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused "http://$OLLAMA_HOST/"
printf 'FROM %s\nPARAMETER num_thread 1\nPARAMETER num_predict 20\n' "$folder/model" >"$folder/Modelfile"
ollama create small --file "$folder/Modelfile" >"$folder/create.log" 2>&1
"$folder/venv/bin/python" - <<'PYTHON'
import openai

client = openai.OpenAI(base_url="http://127.0.0.1:15916/v1", api_key="unused")
question = {"role": "user", "content": "Hello."}
with client.chat.completions.stream(model="small", temperature=0, messages=[question], max_tokens=3) as stream:
    role = stream.until_done().current_completion_snapshot.choices[0].message.role
print("role:", role)
assert role.startswith("assistantassistant")
broken, correct = (client.chat.completions.create(
    model="small", max_tokens=1, messages=[question, {"role": name, "content": "Hi."}, question]).usage.prompt_tokens
    for name in (role, "assistant"))
print(f'prompt tokens with that role: {broken}, with "assistant": {correct}')
assert broken > correct
PYTHON
