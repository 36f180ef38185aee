"""A Kubernetes cluster on this machine, whose Pods are ordinary processes.

The API server, etcd and the controllers are real. This package stands in for the scheduler, the kubelet,
the container runtime and kube-proxy. It needs no privileges. `make e2e` uses real kubelets instead.
"""

from .cluster import HOOKS, LOCK, SEMAPHORE, LocalCluster

__all__ = ["HOOKS", "LOCK", "SEMAPHORE", "LocalCluster"]
