import PodContract

/// What a lock's state says about its ``Witness``.
struct WitnessRecord: Sendable, Equatable, Codable {
  /// The hash of the witness's key.
  let id: String
  /// The name of the webhook Pod, for messages.
  let replica: String
  /// The name of its Node.
  let node: String
  let toleranceSeconds: Int

  /// How long the lock lasts after a renewal, unless the witness frees it.
  var tolerance: Duration { .seconds(min(max(toleranceSeconds, 0), 86_400)) }

  /// The lock that the witness holds for as long as it reaches the API server.
  var heartbeatKey: NamespacedKey { NamespacedKey(namespace: "_witness", key: id) }
}
