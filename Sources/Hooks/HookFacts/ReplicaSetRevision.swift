/// What admission needs of each ReplicaSet of a Deployment, to decide whether a further update waits.
package struct ReplicaSetRevision: Sendable, Equatable {
  package var number: Int
  package var replicas: Int
  package var availableCount: Int
  /// The value of the key annotation, or nil without the guard.
  package var key: String?

  package init(number: Int, replicas: Int, availableCount: Int, key: String? = nil) {
    self.number = number
    self.replicas = replicas
    self.availableCount = availableCount
    self.key = key
  }
}
