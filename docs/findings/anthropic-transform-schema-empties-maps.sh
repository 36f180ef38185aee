#!/bin/sh
# transform_schema of Anthropic's Python SDK 2.25.0 turns a map into an object that must be empty. It keeps other
# unsupported keywords, such as `minimum`, as a hint in the description. But the schema of `additionalProperties`
# is replaced by `false` without a hint or a warning, so a field of type dict[str, int] accepts only {}.
#
# Output seen:
#   {"type": "object", "title": "Counts", "properties": {}, "additionalProperties": false}
#   {'apples': 3} is valid: before True, after False
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet --no-compile anthropic==2.25.0 pydantic==2.14.4 jsonschema==4.26.0
"$folder/venv/bin/python" -W error::UserWarning - <<'PYTHON'
import json

import anthropic
import jsonschema
import pydantic


class Basket(pydantic.BaseModel):
    counts: dict[str, int]


before = Basket.model_json_schema()["properties"]["counts"]
after = anthropic.transform_schema(Basket)["properties"]["counts"]
print(json.dumps(after))
value = {"apples": 3}
valid = [jsonschema.Draft202012Validator(schema).is_valid(value) for schema in (before, after)]
print(f"{value} is valid: before {valid[0]}, after {valid[1]}")
assert valid == [True, False] and "description" not in after
PYTHON
