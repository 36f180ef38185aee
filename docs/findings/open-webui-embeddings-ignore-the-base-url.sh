#!/bin/sh
# Open WebUI 0.12.4 uses OPENAI_API_BASE_URL for chats, but not as the default for RAG_EMBEDDING_ENGINE=openai. With a
# gateway or a local server there, embeddings are addressed to api.openai.com, without a key, unless
# RAG_OPENAI_API_BASE_URL is set too.
#
# Output seen:
#   chat: ['http://127.0.0.1:8080/v1']
#   embeddings: https://api.openai.com/v1 with the key ''
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet uv==0.14.0
# These would add PyTorch, and are needed only to run models.
printf '%s\n' accelerate faster-whisper rapidocr sentence-transformers >"$folder/excluded.txt"
"$folder/venv/bin/uv" pip install --quiet --python "$folder/venv/bin/python" --exclude "$folder/excluded.txt" open-webui==0.12.4
cd "$folder"
FROM_INIT_PY=true DATA_DIR=$folder WEBUI_SECRET_KEY=not-a-secret OFFLINE_MODE=true GLOBAL_LOG_LEVEL=ERROR RAG_EMBEDDING_ENGINE=openai \
  OPENAI_API_BASE_URL=http://127.0.0.1:8080/v1 OPENAI_API_KEY=of-the-gateway venv/bin/python - <<'PYTHON'
from open_webui import config

print("chat:", config.OPENAI_API_BASE_URLS)
print("embeddings:", config.RAG_OPENAI_API_BASE_URL, "with the key", repr(config.RAG_OPENAI_API_KEY))
assert config.OPENAI_API_BASE_URLS == ["http://127.0.0.1:8080/v1"]
assert (config.RAG_OPENAI_API_BASE_URL, config.RAG_OPENAI_API_KEY) == ("https://api.openai.com/v1", "")
PYTHON
