"""Validates custom resources with Pydantic models, which cloudcoil generates from the projects' own definitions.

The models lack the CEL rules (`x-kubernetes-validations`), and limits on the size of maps and their values.
"""

import functools
import importlib.metadata
import importlib.util
import sys

import pydantic

# Each module has hundreds of models, of which few are used.
pydantic.BaseModel.model_config["defer_build"] = True

from . import external_secrets

MODULES = {
    "cert-manager.io/v1": "cert_manager.v1",
    "monitoring.coreos.com/v1": "prometheus_operator.v1",
    "networking.istio.io/v1": "istio.networking.v1",
    "security.istio.io/v1": "istio.security.v1",
    "telemetry.istio.io/v1": "istio.telemetry.v1",
}


def model(api_version: str, kind: str):
    """Returns the model of a kind, or None."""
    if api_version == "external-secrets.io/v1":
        module = external_secrets
    elif api_version in MODULES:
        module = _load(MODULES[api_version])
    else:
        return None
    found = getattr(module, kind, None)
    return found if isinstance(found, type) and issubclass(found, external_secrets.Resource) else None


def problems(model, item: dict) -> list:
    try:
        model.model_validate(item, strict=True, extra="forbid", by_alias=True, by_name=False)
    except pydantic.ValidationError as errors:
        return [f"{'.'.join(map(str, error['loc']))}: {error['msg']}" for error in errors.errors()]
    return []


@functools.cache
def _load(name: str):
    """Loads one module. `import` would also load every other API version in its package."""
    path = importlib.metadata.distribution("cloudcoil").locate_file(f"cloudcoil/models/{name.replace('.', '/')}.py")
    spec = importlib.util.spec_from_file_location(f"cloudcoil.models.{name}", path)
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
