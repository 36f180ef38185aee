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
  # Further environment variables of the webhook, as a map: see docs/reference/.
  env: {}

semaphore:
  enabled: true
  digest: ""
  env: {}

store:
  # kubernetes (Leases), redis or etcd. With redis and etcd, the semaphore's keys start with _semaphore/.
  type: kubernetes
  # Independent Redis masters, or etcd members. Sidecars in all namespaces use these addresses too.
  addresses: []
  # The Redis server for permits. The default is database 1 of the first address, apart from the locks.
  queueAddress: ""
  # A Secret in each hook's namespace with any of username, password, ca.crt, tls.crt and tls.key.
  credentialsSecret: ""
  # Lets `helm upgrade` change the store while guarded Pods exist. Two Pods can then hold one key.
  allowChange: false

# self-managed or cert-manager.
certificates: self-managed

# Each hook runs in a namespace with its own name, whatever the release's namespace is.
createNamespaces: true

# Lets the webhooks read every Secret, so that they can look up the command of a private image.
readPullSecrets: false

# The remaining values apply to each hook's webhook.
replicas: 2
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    cpu: "1"
    memory: 512Mi
# By default, the chart creates a PriorityClass with the highest priority that users can set.
priorityClassName: ""
nodeSelector: {}
affinity: {}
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
