"""Validates objects strictly against their schemas. An object whose kind has no schema is an error."""

import functools
import importlib.resources
import json
import re

import jsonschema

import referencing

from . import custom_resources

VERSIONS = ("1.33.0", "1.36.0")


class Validator:
    """Checks built-in kinds against the OpenAPI schemas of each of `versions` of Kubernetes."""

    def __init__(self, versions=VERSIONS):
        self.versions = tuple(versions)

    def problems(self, item: dict) -> list:
        return list(_problems(json.dumps(item), self.versions))


@functools.cache
def _problems(text: str, versions: tuple) -> list:
    """Takes the object as JSON, because most objects recur unchanged in several overlays."""
    item = json.loads(text)
    api_version, kind = str(item.get("apiVersion")), str(item.get("kind"))
    if model := custom_resources.model(api_version, kind):
        return custom_resources.problems(model, item)
    found = []
    for version in versions:
        if validator := _built_in(version, api_version, kind):
            found += (f"Kubernetes {version}: {'.'.join(map(str, error.absolute_path)) or 'the object'}: {error.message}"
                      for error in validator.iter_errors(item))
        else:
            found.append(f"neither Kubernetes {version} nor custom_resources.py has a schema for {api_version} {kind}")
    return found


@functools.cache
def _built_in(version: str, api_version: str, kind: str):
    """Uses the files of kubernetes-validate, whose own function reads all definitions again for each object."""
    # rbac.authorization.k8s.io/v1 becomes rbac-v1.
    name = re.sub(r"(\.[^/]*)?/", "-", api_version)
    registry = _definitions(version)
    path = _folder(version) / f"{kind.lower()}-{name}.json"
    return jsonschema.Draft202012Validator(json.loads(path.read_bytes()), registry=registry) if path.is_file() else None


@functools.cache
def _definitions(version: str) -> referencing.Registry:
    contents = json.loads((_folder(version) / "_definitions.json").read_bytes())
    return (referencing.Resource.from_contents(contents) @ referencing.Registry()).crawl()


def _folder(version: str):
    minor = ".".join(version.split(".")[:2])
    return importlib.resources.files("kubernetes_validate") / f"kubernetes-json-schema/v{minor}.0-local-strict"
