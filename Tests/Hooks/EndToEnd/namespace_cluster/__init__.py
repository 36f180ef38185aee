"""A Kubernetes cluster in Linux namespaces, for machines without a container engine. It needs root and cgroup v1.

The control plane runs in its own namespaces and cgroups, beneath the caller's, and each node in nested ones. The
cluster has no route to the outside and changes no machine-wide setting. It has no cert-manager, uses dnsmasq in
place of CoreDNS, and does not enforce NetworkPolicies.

`backend` runs in the caller. `control_plane` and `node` are the first processes of their namespaces.
"""
