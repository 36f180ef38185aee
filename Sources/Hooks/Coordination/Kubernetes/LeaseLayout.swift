import Core
import Crypto
import FoundationEssentials
import JSON
import Kubernetes
import PodContract

/// How a key and its state are written in a Lease.
///
/// Webhooks of different versions share these Leases during an upgrade, so new fields of a state
/// must be optional.
struct LeaseLayout<State: LeaseState>: Sendable {
  static var label: String { "hippocampus.kaidotio.github.io/store" }
  static var keyAnnotation: String { "hippocampus.kaidotio.github.io/key" }
  static var stateAnnotation: String { "hippocampus.kaidotio.github.io/state" }
  /// The credential IDs from which the admission policy accepts a change, separated by commas.
  static var renewersAnnotation: String { "hippocampus.kaidotio.github.io/renewers" }
  /// With a credential ID, the annotation in which a holder names the token that it has released.
  static var releasePrefix: String { "released.hippocampus.kaidotio.github.io/" }
  /// Gets a random value when a write must change the version although the state is the same.
  static var nonceAnnotation: String { "hippocampus.kaidotio.github.io/nonce" }
  /// Keeps a held Lease from being deleted, which would make it look free.
  static var finalizer: String { "hippocampus.kaidotio.github.io/held" }

  let keyPrefix: String

  /// Returns the name of the key's Lease: the kind, and 160 bits of a SHA-256.
  func name(of key: NamespacedKey) -> String {
    let digest = SHA256.hash(data: Array("\(keyPrefix.utf8.count):\(keyPrefix)\(key)".utf8))
    return "\(State.kind)-\(digest.prefix(20).hexString)"
  }

  /// Returns the key of a Lease, or nil if the Lease does not belong to this store.
  func key(of lease: KubernetesLease) -> NamespacedKey? {
    let key = lease.annotations[Self.keyAnnotation].flatMap(NamespacedKey.init(parsing:))
    return key.flatMap { name(of: $0) == lease.name ? $0 : nil }
  }

  /// Returns `lease` with this state. Labels, annotations and finalizers of others are kept.
  func writing(
    _ state: State, of key: NamespacedKey, to lease: KubernetesLease
  ) throws(KubernetesError) -> KubernetesLease {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    guard let json = try? encoder.encode(state) else {
      throw KubernetesError(.malformed, "the state cannot be encoded")
    }
    var lease = lease
    lease.labels[Self.label] = State.kind
    for name in releaseMarks(in: lease).keys { lease.annotations[name] = nil }
    lease.annotations[Self.keyAnnotation] = key.description
    lease.annotations[Self.stateAnnotation] = String(decoding: json, as: UTF8.self)
    lease.annotations[Self.renewersAnnotation] =
      state.credentialIDs.isEmpty
      ? nil : state.credentialIDs.map { "JTI=\($0)" }.joined(separator: ",")
    lease.holder = state.leaseHolder(in: key.namespace)
    // A webhook's own lock is held until the webhook is deleted. With a finalizer, it would keep the
    // namespace from being deleted.
    if lease.holder == nil || !key.isTenantKey {
      lease.finalizers.removeAll { $0 == Self.finalizer }
    } else if !lease.finalizers.contains(Self.finalizer) {
      // It can get no new finalizer, so it could vanish while it is held.
      guard !lease.isTerminating else {
        throw KubernetesError(
          .malformed,
          "the Lease \(lease.name) is being deleted, and can be used again once it has lost the "
            + "finalizers \(lease.finalizers.joined(separator: ", "))")
      }
      lease.finalizers.append(Self.finalizer)
    }
    return lease
  }

  /// Decodes the state of a Lease. An unreadable state is an error, because it may have a holder.
  func state(
    of lease: KubernetesLease, observer: TimestampObserver
  ) throws(KubernetesError) -> State {
    var userInfo: [CodingUserInfoKey: any Sendable] = [:]
    if let key = TimestampObserver.key { userInfo[key] = observer }
    let json = try? JSONValue(parsing: lease.annotations[Self.stateAnnotation] ?? "")
    guard var state = try? json?.decode(State.self, userInfo: userInfo) else {
      throw KubernetesError(
        .malformed,
        "the annotation \(Self.stateAnnotation) of the Lease \(lease.name) cannot be read: stop the "
          + "Pods that use this key, remove the Lease's finalizer and delete it")
    }
    if let renewedAt = lease.renewedAt { state.observeRenewal(at: renewedAt, observer) }
    for (name, tokenID) in releaseMarks(in: lease) {
      state.observeRelease(of: tokenID, by: String(name.dropFirst(Self.releasePrefix.count)))
    }
    return state
  }

  /// The annotations of the releases that are part of the decoded state, but not yet of the stored one.
  func releaseMarks(in lease: KubernetesLease) -> [String: String] {
    lease.annotations.filter { $0.key.hasPrefix(Self.releasePrefix) }
  }
}
