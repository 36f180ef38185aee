image:
  # Images are named REGISTRY/HOOK:TAG, for the webhooks and the sidecars that they inject.
  # host/path:tag sets the tag too.
  registry: localhost/hippocampus
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets in each hook's namespace. They serve only the webhooks: a sidecar is pulled
  # with the imagePullSecrets of the guarded Pod.
  pullSecrets: []

exactlyOne:
  enabled: true
  # Pins the image: sha256:…
  digest: ""
  # Further environment variables of the webhook, as a map: see docs/reference/. A value can also be
  # a source, such as {secretKeyRef: {name: proxy, key: url}}.
  env: {}

semaphore:
  enabled: true
  digest: ""
  env: {}
  # Numbers of permits that Pods cannot change, such as {namespace: team, key: solver, length: 5}.
  # With Leases, `sharedWith: [other-team]` lets further namespaces use the same permits.
  limits: []

store:
  # kubernetes (Leases), redis or etcd. With redis and etcd, the semaphore's keys start with _semaphore/.
  type: kubernetes
  # Independent Redis masters, or etcd members. Sidecars in all namespaces use these addresses too.
  addresses: []
  # The Redis server for permits. With redis, the default is database 1 of the first address, apart from
  # the locks. etcd stores only locks, so the semaphore then needs this address.
  queueAddress: ""
  # A Secret in each hook's namespace with any of username, password, ca.crt, tls.crt and tls.key.
  # With etcd, the semaphore uses it for etcd and for Redis.
  credentialsSecret: ""
  # Permits one change of the store, or with Leases of the certificates: the one that is applied together with this
  # value. Stop all guarded Pods first, or two Pods can hold one key. Remove the value afterwards.
  allowChange: false
  # With redis and etcd, leaves out the rights and accounts that only Leases need. It is refused until the hooks run
  # on that store.
  dropLeaseRights: false

# self-managed or cert-manager.
certificates: self-managed

# Each hook runs in a namespace with its own name, whatever the release's namespace is.
createNamespaces: true
# Further labels of those namespaces. They can replace the Pod Security level, which is restricted,
# or privileged with hostNetwork.
namespaceLabels: {}

# For every object, and for the Pods.
commonLabels: {}
commonAnnotations: {}

# The CSI drivers whose detach takes a disk from a node that still runs. exactly-one-pod-hook moves their ReadWriteOnce
# volumes from an unreachable node once the lock has expired. Any other driver in this list can corrupt its disks.
# With an empty list, no volume moves early, and the hook gets no right to the status of Nodes.
revokingDrivers:
  - cinder.csi.openstack.org
  - csi.hetzner.cloud
  - csi.vsphere.vmware.com
  - disk.csi.azure.com
  - dobs.csi.digitalocean.com
  - ebs.csi.aws.com
  - pd.csi.storage.gke.io

# Lets the webhooks read every Secret, so that they can look up the command of a private image.
readPullSecrets: false

# How the webhooks reach the registries of guarded Pods. The Secret and the ConfigMap must be in each
# hook's namespace.
registries:
  # Hosts that may have private addresses: host[:port] or http://host[:port].
  private: []
  # A Secret of type kubernetes.io/dockerconfigjson. Its passwords are used for all Pods.
  credentialsSecret: ""
  # A ConfigMap with further CAs to trust, and their key in it. Restart the webhooks after a change.
  caConfigMap: ""
  caKey: ca.crt

# Denies the chart's Pods all other traffic. Most network plugins ignore it with hostNetwork.
networkPolicy:
  enabled: false
  # Peers that may reach ports.webhook. Empty means any, because the API server's addresses are unknown.
  webhookFrom: []
  # Peers that may reach ports.metrics. Empty means none.
  metricsFrom:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  # The ports in store.addresses, store.queueAddress and registries.private are allowed too.
  egress:
    # DNS. OpenShift's servers listen on 5353.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
    # The API server, registries and the clouds' token services.
    - ports:
        - {port: 443, protocol: TCP}
        - {port: 6443, protocol: TCP}
        - {port: 8443, protocol: TCP}
    # The clouds' metadata servers, and the agents of EKS Pod Identity and GKE Workload Identity.
    - to:
        - ipBlock: {cidr: 169.254.169.254/32}
        - ipBlock: {cidr: 169.254.169.252/32}
        - ipBlock: {cidr: 169.254.170.23/32}
        - ipBlock: {cidr: "fd00:ec2::23/128"}
      ports:
        - {port: 80, protocol: TCP}
        - {port: 988, protocol: TCP}
  # Further rules, such as for a proxy, a trace collector or a service mesh.
  extraIngress: []
  extraEgress: []

# These two need the Prometheus Operator. Their labels must match the selectors of your Prometheus.
podMonitor:
  # Scrapes the webhooks, and the sidecars in all namespaces.
  enabled: false
  labels: {}
  # The alerts need at least one sample a minute.
  interval: 30s
prometheusRule:
  enabled: false
  labels: {}
  # Where your pager can open docs/troubleshooting.md. Each alert links to its section there.
  runbookURL: ""

# The remaining values apply to each hook's webhook. With one replica, the holders on its node have no witness.
replicas: 2

# The ports that the Pods listen on. The Service's ports are always 443, 8080 and 9444.
ports:
  # A private GKE cluster needs 10250.
  webhook: 9443
  # Sidecars connect to this port if the store is kubernetes.
  store: 9444
  # The defaults are 8080 and 8081. With hostNetwork they are 9445 and 9446, which are rarely taken.
  # metrics: 8080
  # probes: 8081
# For API servers that cannot reach Pod addresses. Each replica then needs its own node, and the
# semaphore hook adds 10 to each port, so that both hooks fit on one node.
hostNetwork: false

podLabels: {}
podAnnotations: {}
deployment:
  labels: {}
  annotations: {}
service:
  labels: {}
  annotations: {}
serviceAccount:
  labels: {}
  annotations: {}

# The images run as user 65532, and also work as any other. No user is set here, because OpenShift
# assigns one. The Jobs of `helm uninstall` have the same contexts. Set a field to null to remove it.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  capabilities:
    drop:
      - ALL

extraVolumes: []
extraVolumeMounts: []

resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    cpu: "1"
    # Covers the webhook's limits on connections and request bodies.
    memory: 512Mi
# By default, the chart creates a PriorityClass with the highest priority that users can set, and reserves it for
# the hook's namespace. It preempts no Pod. With a class that does, the replicas do not spread again by themselves.
priorityClassName: ""
nodeSelector: {}
# A witness on a control plane node would be down together with the API server.
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        preference:
          matchExpressions:
            - {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
# Replaces a replica on a failed node after 30 seconds instead of 5 minutes.
tolerations:
  - key: node.kubernetes.io/not-ready
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
  - key: node.kubernetes.io/unreachable
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
