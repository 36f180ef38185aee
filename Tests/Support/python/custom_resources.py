"""Defines the custom resources that the manifests use, so that a test cluster accepts them."""

import re

from testbed import eventually

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
KINDS = {
    "cert-manager.io/v1": "Certificate Issuer",
    "external-secrets.io/v1": "ExternalSecret SecretStore",
    "monitoring.coreos.com/v1": "PodMonitor PrometheusRule",
    "networking.istio.io/v1": "DestinationRule Gateway ServiceEntry Sidecar VirtualService",
    "security.istio.io/v1": "AuthorizationPolicy PeerAuthentication RequestAuthentication",
    "telemetry.istio.io/v1": "Telemetry",
}


def define_kinds(cluster):
    """Defines the kinds without schemas, and waits until discovery lists them."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for place, kinds in KINDS.items():
        group, version = place.split("/")
        for kind in kinds.split():
            plural = re.sub("([^aeiou])ys$", r"\1ies", f"{kind.lower()}s")
            cluster.create(DEFINITIONS, {"metadata": {"name": f"{plural}.{group}"}, "spec": {
                "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                "versions": [{"name": version, "served": True, "storage": True, "schema": schema}]}})
    for place, kinds in KINDS.items():
        eventually(lambda: len(cluster.request("GET", f"/apis/{place}")[1]["resources"]) == len(kinds.split()),
                   f"the API server serves {place}", ignoring=(KeyError, TypeError))
