#!/bin/sh
# cel-python 0.5.0 cannot parse CEL's optional field selection or optional indexing, which Kubernetes
# enables for admission policies. A policy that the API server accepts can be tested offline only
# after it has been rewritten with `has` and `in`.
#
# Output seen:
#   has(object.metadata.labels) && 'app' in object.metadata.labels: True
#   object.metadata.?labels.hasValue(): CELParseError
#   object.metadata.labels[?'app'].hasValue(): CELParseError
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder"
"$folder/bin/pip" install --quiet cel-python==0.5.0

"$folder/bin/python" - <<'PYTHON'
import celpy

environment = celpy.Environment()
variables = {"object": celpy.json_to_cel({"metadata": {"labels": {"app": "web"}}})}
for expression, expected in {
    "has(object.metadata.labels) && 'app' in object.metadata.labels": "True",
    "object.metadata.?labels.hasValue()": "CELParseError",
    "object.metadata.labels[?'app'].hasValue()": "CELParseError",
}.items():
    try:
        result = str(environment.program(environment.compile(expression)).evaluate(variables))
    except celpy.CELParseError as error:
        result = type(error).__name__
    print(f"{expression}: {result}")
    assert result == expected
PYTHON
