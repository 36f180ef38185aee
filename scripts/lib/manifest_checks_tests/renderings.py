"""Test fixtures: valid objects rendered from the real overlays, and helpers to modify them."""

import copy
import functools
import os
import pathlib
import tempfile

from manifest_checks import documents, group, hooks, render, schemas

ROOT = pathlib.Path(__file__).resolve().parents[3]
MANIFESTS = pathlib.Path("cluster/manifests")
REMOVED = object()


def rendered(overlay: str) -> list:
    """A copy that the caller may change."""
    return copy.deepcopy(_rendered(overlay))


def render_sibling(overlay: str, kustomization: str, **files: str) -> list:
    """Renders a kustomization and `files` as if they were in a sibling folder of `overlay`."""
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder).resolve() / "kustomization.yaml"
        beside = os.path.relpath((ROOT / MANIFESTS / overlay).parent, path.parent)
        path.write_text(kustomization.replace("- ../", f"- {beside}/"), encoding="utf-8")
        for name, text in files.items():
            (path.parent / name.replace("__", ".")).write_text(text, encoding="utf-8")
        return render.Renderer({path: documents.load(path)}).render(path.parent)


def problems(objects: list, source: str = "cluster/manifests/any/overlays/dev", installed: bool = True) -> list:
    return _checks().problems(source, objects, installed)


def change(objects: list, name: str, path: str, value) -> list:
    """Sets or removes the value at `path`, such as spec.containers.0.image, in the object
    Kind/name.
    """
    place = next(item for item in objects if f"{item['kind']}/{item['metadata']['name']}" == name)
    *parents, last = [int(part) if part.isdigit() else part.replace("~", ".") for part in path.split(".")]
    for part in parents:
        place = place[part]
    if value is REMOVED:
        del place[last]
    else:
        place[last] = value
    return objects


@functools.cache
def _rendered(overlay: str) -> list:
    return _renderer().render(MANIFESTS / overlay)


@functools.cache
def _renderer() -> render.Renderer:
    os.chdir(ROOT)
    return render.Renderer({path: documents.load(path) for path in MANIFESTS.rglob("kustomization.yaml")})


@functools.cache
def _checks() -> group.Checks:
    return group.Checks(ROOT, schemas.Validator(), hooks.find(ROOT / "cluster"))
