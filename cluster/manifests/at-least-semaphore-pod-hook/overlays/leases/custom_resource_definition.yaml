# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# The definition is a template, because Helm neither upgrades nor removes those in crds/. Its objects only report,
# so nothing is lost with them.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: semaphores.hippocampus.kaidotio.github.io
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
spec:
  group: hippocampus.kaidotio.github.io
  scope: Namespaced
  names:
    kind: Semaphore
    plural: semaphores
    singular: semaphore
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: State, type: string, jsonPath: .status.state}
        - {name: Held, type: integer, jsonPath: .status.held}
        - {name: Limit, type: integer, jsonPath: .status.limit}
        - {name: Waiting, type: integer, jsonPath: .status.waiting}
        - {name: Since, type: date, jsonPath: .status.since}
        - {name: Problem, type: string, jsonPath: ".status.conditions[0].message"}
      schema:
        openAPIV3Schema:
          description: >-
            What runs and what waits for one key of at-least-semaphore-pod-hook. The webhook writes it, and nothing decides by it.
          type: object
          properties:
            status:
              type: object
              x-kubernetes-map-type: atomic
              properties:
                key:
                  description: The annotation key, up to 512 bytes. The name ends in a hash if the key is no valid name.
                  type: string
                state:
                  description: >-
                    Running: an application runs with the key. Down: a workload wants the key, and no application runs.
                    Unguarded: the application runs only in Pods without the key. Waiting: other namespaces use the key,
                    or its Pods wait for something else.
                  type: string
                since:
                  description: When the oldest holder got the key if the state is Running, and otherwise when the state began.
                  type: string
                  format: date-time
                holders:
                  description: The first holders in this namespace. The oldest comes first.
                  type: array
                  items:
                    type: object
                    properties:
                      name: {type: string}
                      node: {type: string}
                      state:
                        description: Running, NotReady, NotStarted, Failing, Terminating, NodeNotReady, Gone or OtherCluster.
                        type: string
                witness:
                  description: The webhook replica that keeps a lock through an outage of the API server.
                  type: string
                held:
                  description: How many Pods hold the key, in all namespaces that share it.
                  type: integer
                limit:
                  description: How many Pods may hold the key.
                  type: integer
                waiting:
                  description: How many Pods, Jobs and workloads without a Pod wait in this namespace.
                  type: integer
                queue:
                  description: The first of those that wait, in their order.
                  type: array
                  items: {type: string}
                problems:
                  description: The first workloads and Pods that lack more than their turn, with the reason.
                  type: array
                  items:
                    type: object
                    properties:
                      object: {type: string}
                      message: {type: string}
                conditions:
                  description: Ready is True while the state is Running, unless no holder is Ready. Its message is the first problem.
                  type: array
                  items:
                    type: object
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      lastTransitionTime: {type: string, format: date-time}
