"""Runs the inbound rules of a `dev` overlay in Envoy, in place of Istio.

istio/ has what istiod 1.23 made of the overlays at revision cbb56f70. The token rule and the authorization rules in it
are replaced with those of the overlays as they are now, in the same form.
"""

import contextlib
import json
import pathlib
import socket
import sys

import yaml

from local_process import Process
from testbed import ROOT, free_port

JWT_FILTER = "envoy.filters.http.jwt_authn"


def overlay(component, name):
    return yaml.safe_load((ROOT / f"cluster/manifests/{component}/overlays/dev/{name}.yaml").read_text())


def recorded(component):
    return json.loads(pathlib.Path(__file__).with_name("istio").joinpath(f"inbound-{component}.json").read_text())


def translated(component):
    """Returns the HttpConnectionManager for port 8080. It fails on any field that it would ignore."""
    manager = recorded(component)
    tokens, access = (each["typed_config"] for each in manager["http_filters"][:2])
    rule, = overlay(component, "request_authentication")["spec"]["jwtRules"]
    assert rule.keys() <= {"issuer", "jwksUri", "audiences", "fromHeaders", "outputClaimToHeaders"}, rule
    provider = tokens["providers"]["origins-0"] | {
        "issuer": rule["issuer"], "audiences": rule["audiences"],
        "from_headers": [{"name": each["name"], "value_prefix": each.get("prefix", "")} for each in rule.get("fromHeaders", [])],
        "claim_to_headers": [{"header_name": each["header"], "claim_name": each["claim"]}
                             for each in rule.get("outputClaimToHeaders", [])]}
    tokens["providers"]["origins-0"] = {name: value for name, value in provider.items() if value}
    access["rules"]["policies"] = {
        f"ns[{component}]-policy[{component}]-rule[{index}]": {
            "permissions": [_permission(**each["operation"]) for each in rule["to"]],
            "principals": [_principal(**each["source"]) for each in rule.get("from", [{"source": {}}])]}
        for index, rule in enumerate(overlay(component, "authorization_policy")["spec"]["rules"])}
    return manager


def _permission(ports, paths=()):
    by_path = [{"url_path": {"path": {"prefix": path[:-1]} if path.endswith("*") else {"exact": path}}} for path in paths]
    by_port = [{"destination_port": int(port)} for port in ports]
    return {"and_rules": {"rules": [{"or_rules": {"rules": rules}} for rules in (by_path, by_port) if rules]}}


def _principal(**source):
    if source == {"requestPrincipals": ["*"]}:
        found = {"and_ids": {"ids": [{"metadata": {
            "filter": JWT_FILTER, "path": [{"key": "payload"}, {"key": claim}],
            "value": {"string_match": {"safe_regex": {"regex": ".+"}}}}} for claim in ("iss", "sub")]}}
    elif source:
        assert source.keys() == {"namespaces"}, source
        found = {"or_ids": {"ids": [{"authenticated": {"principal_name": {"safe_regex": {"regex": f".*/ns/{name}/.*"}}}}
                                    for name in source["namespaces"]]}}
    else:
        found = {"any": True}
    return {"and_ids": {"ids": [found]}}


class InboundProxy(Process):
    """Envoy in front of the program at `target`, which is host:port. `keys` are the issuer's."""

    def __init__(self, component, target, keys, directory):
        port = free_port()
        self.address = f"127.0.0.1:{port}"
        manager = json.dumps(translated(component)).replace('"destination_port": 8080', f'"destination_port": {port}')
        manager = json.loads(manager.replace('"JWKS"', json.dumps(json.dumps({"keys": keys}))))

        def address(number):
            return {"socket_address": {"address": "127.0.0.1", "port_value": number}}

        path = pathlib.Path(directory, f"envoy-{port}.json")
        path.write_text(json.dumps({"static_resources": {
            "listeners": [{"address": address(port),
                           "filter_chains": [{"filters": [{"name": "http", "typed_config": manager}]}]}],
            "clusters": [{"name": "inbound|8080||", "load_assignment": {"cluster_name": "inbound|8080||", "endpoints": [
                {"lb_endpoints": [{"endpoint": {"address": address(int(target.rpartition(":")[2]))}}]}]}}]}}))
        super().__init__(pathlib.Path(sys.executable).with_name("envoy"), "-c", path, "--concurrency", 1, "--disable-hot-restart")

        def listens():
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                return True
        self.wait_until(listens, "Envoy is listening")
