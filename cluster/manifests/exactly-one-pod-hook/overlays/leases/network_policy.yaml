# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: exactly-one-pod-hook
      app.kubernetes.io/component: webhook
  policyTypes: [Ingress, Egress]
  # The kubelet's probes need no rule.
  ingress:
    - ports:
        - {port: 9443, protocol: TCP}
    # From anywhere, because no selector matches a guarded Pod with hostNetwork.
    - ports:
        - {port: 9444, protocol: TCP}
    - ports:
        - {port: 8080, protocol: TCP}
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
    - ports:
      - port: 443
        protocol: TCP
      - port: 6443
        protocol: TCP
      - port: 8443
        protocol: TCP
    - ports:
      - port: 80
        protocol: TCP
      - port: 988
        protocol: TCP
      to:
      - ipBlock:
          cidr: 169.254.169.254/32
      - ipBlock:
          cidr: 169.254.169.252/32
      - ipBlock:
          cidr: 169.254.170.23/32
      - ipBlock:
          cidr: fd00:ec2::23/128
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
