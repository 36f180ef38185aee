# The workloads that docs/how-to/upgrade.md finds. None of them creates a Pod.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Namespace
    metadata: {name: shop}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: ledger, namespace: shop}
    spec:
      replicas: 0
      selector: {matchLabels: {app: shop}}
      template:
        metadata: &guarded
          labels: {app: shop}
          annotations:
            exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
            exactly-one-pod-hook.kaidotio.github.io/key: shop
            exactly-one-pod-hook.kaidotio.github.io/expiration: "15"
        spec:
          containers: [{name: app, image: "registry.example/ledger:2.1"}]
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: media, namespace: shop}
    spec:
      replicas: 0
      selector: {matchLabels: {app: shop}}
      template:
        metadata: *guarded
        spec:
          containers: [{name: app, image: "images.test/busybox:1", command: [/init]}]
  - apiVersion: batch/v1
    kind: CronJob
    metadata: {name: report, namespace: shop}
    spec:
      suspend: true
      schedule: 0 0 * * *
      jobTemplate:
        spec:
          template:
            metadata: *guarded
            spec:
              restartPolicy: Never
              initContainers: [{name: fetch, image: "images.test/busybox:1"}]
              containers: [{name: app, image: "images.test/busybox:1", command: ["true"]}]
