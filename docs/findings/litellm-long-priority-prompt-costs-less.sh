#!/bin/sh
# LiteLLM 1.115.1 can price a longer prompt below a shorter one. If a model has a priority price and a price
# for prompts above 272,000 tokens, but none for both at once, completion_cost uses the standard tier's long
# price. For gpt-5.5 that is below the priority price, so one more token lowers the cost by a fifth.
#
# Output seen:
#   272000 tokens: 3.55
#   272001 tokens: 2.81
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet --no-compile litellm==1.115.1
LITELLM_LOCAL_MODEL_COST_MAP=True "$folder/venv/bin/python" - <<'PYTHON'
import litellm

for tokens, expected in (272_000, "3.55"), (272_001, "2.81"):
    usage = litellm.Usage(prompt_tokens=tokens, completion_tokens=2000, total_tokens=tokens + 2000)
    response = litellm.ModelResponse(model="gpt-5.5", usage=usage, service_tier="priority")
    cost = f"{litellm.completion_cost(response):.2f}"
    print(f"{tokens} tokens: {cost}")
    assert cost == expected
PYTHON
