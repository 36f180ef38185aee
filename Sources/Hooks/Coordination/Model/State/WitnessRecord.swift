import Kubernetes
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
  /// The boots in which the witness has issued its ticket, and in which the holder has asked for it. Each is nil
  /// unless the process and its Node reported the same.
  var boot: KubernetesNode.Boot?
  var holderBoot: KubernetesNode.Boot?

  /// How long the lock lasts after a renewal, unless the witness frees it.
  var tolerance: Duration { .seconds(min(max(toleranceSeconds, 0), 86_400)) }

  /// The lock that the witness holds for as long as it reaches the API server.
  var heartbeatKey: NamespacedKey { Self.heartbeatKey(of: id) }

  static func heartbeatKey(of id: String) -> NamespacedKey {
    NamespacedKey(namespace: "_witness", key: id)
  }
}
