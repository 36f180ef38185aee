"""The cluster's network: loopback addresses for Pods and Services, and proxies in place of kube-proxy."""

import contextlib
import ipaddress
import json
import random

from fault_proxy import FaultProxy, read_connect
from testbed import free_port


class Network(contextlib.ExitStack):
    """Routes connections to Services, and can cut a Pod off.

    `pods` is a function that returns the kubelet's Pods. kube-apiserver needs `api_server_arguments`.
    """

    def __init__(self, folder, pods):
        super().__init__()
        self._pods, self._proxies, self._services, self._listeners = pods, [], {}, {}
        self._routes = {}
        # Concurrent test jobs have distinct ranges of ports, and so get distinct ranges of addresses.
        block = ipaddress.ip_network(f"127.{free_port() // 256}.0.0/16")
        services, pod_addresses = block.subnets()
        self.pod_addresses = map(str, pod_addresses.hosts())
        # A Service's port 443 is privileged, so the API server reaches webhooks with HTTP CONNECT.
        self.enter_context(FaultProxy(lambda client: self._endpoint(*read_connect(client)), listen=folder / "egress"))
        (folder / "egress.json").write_text(json.dumps({
            "apiVersion": "apiserver.k8s.io/v1beta1", "kind": "EgressSelectorConfiguration",
            "egressSelections": [{"name": "cluster", "connection": {
                "proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": str(folder / "egress")}}}}]}))
        self.api_server_arguments = [
            f"--egress-selector-config-file={folder}/egress.json", f"--service-cluster-ip-range={services}"]

    def expose(self, target, listen=None):
        """Returns the proxy through which Pods should reach a server, so that `partition` applies to it."""
        self._proxies.append(self.enter_context(FaultProxy(target, listen)))
        return self._proxies[-1]

    def route_to(self, pod):
        """Returns an address for the `ports` of a Pod's containers, which other Pods reach through proxies."""
        if pod.uid not in self._routes:
            address = self._routes[pod.uid] = next(self.pod_addresses)
            for port in (entry["containerPort"] for each in pod.containers for entry in each.spec.get("ports", [])):
                self.expose(lambda _, port=port: (pod.ip, port), (address, port))
        return self._routes[pod.uid]

    def partition(self, address):
        for proxy in self._proxies:
            proxy.partition(address)

    def heal(self, address):
        for proxy in self._proxies:
            proxy.heal(address)

    def update_services(self, services):
        """Listens on the unprivileged ports of each ClusterIP."""
        self._services = {(service["spec"]["clusterIP"], port["port"]): (service, port["targetPort"])
                          for service in services if service["spec"].get("clusterIP", "None") != "None"
                          for port in service["spec"]["ports"]}
        for address in self._services.keys() - self._listeners.keys():
            if address[1] >= 1024:
                self._listeners[address] = self.expose(lambda _, address=address: self._endpoint(*address), address)

    def _endpoint(self, *address):
        """Returns the address of a ready Pod behind a Service's port."""
        if address not in self._services:
            raise ConnectionRefusedError(f"no Service has the address {address}")
        service, port = self._services[address]
        ready = [pod for pod in self._pods() if pod.is_ready and pod.namespace == service["metadata"]["namespace"]
                 and service["spec"].get("selector", {}).items() <= pod.labels.items()]
        if not ready:
            raise ConnectionRefusedError(f"the Service {service['metadata']['name']} has no endpoints")
        pod = random.choice(ready)
        return pod.ip, pod.port(port)
