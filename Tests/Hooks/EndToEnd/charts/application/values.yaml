kind: Deployment
# Each gets a workload.
components: [web]
strategy: RollingUpdate
image: ""
pullPolicy: IfNotPresent
# The folder on the nodes for heartbeats.
folder: ""
# A claim to mount, if any.
claim: ""
initContainers: false
podAnnotations: {}
