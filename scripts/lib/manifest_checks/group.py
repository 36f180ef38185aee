"""Runs all checks on a group of objects: one rendered kustomization, or one standalone file."""

import pathlib

from . import addresses, cel, images, layout, mesh, network, pod_security, pods, programs, relations, rules


class Checks:
    def __init__(self, root: pathlib.Path, validator, hooks: list):
        self.root, self.validator, self.hooks = root, validator, hooks
        self.sources = programs.Sources(root / "Sources")
        self.image_variables = images.variables((root / "Dockerfile").read_text(encoding="utf-8"))
        self.non_public_ranges = addresses.non_public_ranges(root / "Sources")
        self.page = (root / "cluster/manifests/README.md").read_text(encoding="utf-8")

    def problems(self, source: str, group: list, installed: bool) -> list:
        """`installed` enables the stricter rules for manifests that users apply, unlike examples.
        """
        place = pathlib.Path(source)
        found = []
        for item in group:
            name = f"{item.get('kind')}/{item.get('metadata', {}).get('name')}"
            texts = self.validator.problems(item) + pod_security.problems(item) + rules.problems(item) \
                + pods.problems(item) + programs.problems(item, self.sources) + images.port_problems(item, self.image_variables)
            if installed:
                texts += rules.installed_problems(item)
                texts += layout.base_problems(item) if layout.is_base(place) else []
                texts += [] if layout.is_part(place) else rules.placement(item)
            found += (f"{name}: {text}" for text in texts)
        if installed:
            found += relations.problems(group) + network.problems(group, self.non_public_ranges) + mesh.problems(group)
            found += relations.secret_problems(group, self.page)
        return [f"{source}: {text}" for text in found + cel.problems(group, self.root, self.hooks)]
