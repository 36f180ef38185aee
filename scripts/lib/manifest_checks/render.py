"""Checks the files of kustomizations and renders them with kubectl."""

import pathlib
import subprocess

from . import documents

DEPRECATED = {
    "bases": "resources",
    "commonLabels": "labels",
    "imageTags": "images",
    "patchesJson6902": "patches",
    "patchesStrategicMerge": "patches",
    "vars": "replacements",
    "helmCharts": "rendered manifests",
    "helmChartInflationGenerator": "rendered manifests",
}


class RenderError(Exception):
    pass


class Renderer:
    def __init__(self, parsed: dict):
        self.parsed = parsed
        self.kustomizations = {
            path.parent: contents[0] for path, contents in parsed.items()
            if path.name in ("kustomization.yaml", "kustomization.yml") and contents
        }

    def roots(self) -> list:
        """Returns all kustomizations except Components, which cannot be rendered alone."""
        return [d for d, k in self.kustomizations.items() if k.get("kind") != "Component"]

    def used(self) -> set:
        """Returns the files that any kustomization references."""
        return {directory / name for directory, kustomization in self.kustomizations.items()
                for name in _references(kustomization)}

    def file_problems(self) -> list:
        problems = []
        for directory, kustomization in self.kustomizations.items():
            for field, instead in DEPRECATED.items():
                if field in kustomization:
                    problems.append(f"{directory}: {field} is deprecated, use {instead}")
            used = set(_references(kustomization))
            for name in sorted(used):
                if not (directory / name).exists():
                    problems.append(f"{directory}/kustomization.yaml: {name} does not exist")
                if (directory / name).is_dir() and \
                        (directory / name).resolve() not in {d.resolve() for d in self.kustomizations}:
                    problems.append(f"{directory}/kustomization.yaml: no kustomization in {name}")
            for path in self.parsed:
                if path.parent == directory and path.name not in used \
                        and path.name not in ("kustomization.yaml", "kustomization.yml"):
                    problems.append(f"{path}: not referenced by its kustomization")
        return problems

    def render(self, directory: pathlib.Path) -> list:
        done = subprocess.run(["kubectl", "kustomize", str(directory)],
                              capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0 or done.stderr.strip():
            raise RenderError(f"kubectl kustomize: {done.stderr.strip()}")
        return documents.parse(done.stdout)


def _references(kustomization: dict):
    for field in ("resources", "components", "crds", "configurations", "generators", "transformers"):
        for name in kustomization.get(field, []):
            if "://" not in name and "\n" not in name:
                yield name
    for field in ("patches", "replacements"):
        for entry in kustomization.get(field, []):
            if "path" in entry:
                yield entry["path"]
    for field in ("configMapGenerator", "secretGenerator"):
        for generator in kustomization.get(field, []):
            for name in generator.get("files", []) + generator.get("envs", []):
                yield name.split("=", 1)[-1]
