package import PodContract

/// A fact that the webhook tells sidecars through the store, so that it needs no kubelet.
///
/// A notice for sidecars lasts for ``lifetime`` after it was last posted. It frees nothing: it only lets a holder
/// decide to stop and release.
package struct Notice: Sendable, Hashable {
  /// What a notice says.
  ///
  /// A webhook refuses a kind that it does not know, so a sidecar cannot read a new kind after a rollback.
  package enum Kind: String, Sendable, Codable {
    /// The key is wanted for a Pod that does not exist, as after a refusal. This concerns all holders.
    case refused
    /// No kubelet will run the Pod: its node is not ready, or its Job is being suspended again.
    ///
    /// For a Job, the webhook posts this and then reads the holders, and a sidecar acquires and then reads
    /// this. At least one of them sees what the other has written, so no application starts unnoticed.
    case stranded
    /// The Pod is past its deletion deadline.
    case overdue
    /// A revision of a Deployment has had its try. Only the next leader reads this.
    case failed
    /// A workload has been running while Pods lacked its key. Only a leader reads this.
    case incumbent

    /// Whether it is a leader's memory, and not for sidecars.
    var isForLeader: Bool { self == .failed || self == .incumbent }

    /// How long a notice lasts after it was last posted.
    var lifetime: Duration { isForLeader ? .seconds(3600) : Notice.lifetime }
  }

  package static let lifetime = Duration.seconds(20)
  /// How often a notice that still applies is posted.
  package static let interval = Duration.seconds(5)

  package let kind: Kind
  package let key: NamespacedKey
  package let subject: String

  /// - Parameter subject: The UID of the Pod that the notice is for. ``Kind/refused`` ignores it,
  ///   ``Kind/failed`` takes the UID of a ReplicaSet with its revision number, and ``Kind/incumbent`` an ID of a
  ///   workload and its key.
  package init(_ kind: Kind, key: NamespacedKey, subject: String = "") {
    self.kind = kind
    self.key = key
    self.subject = subject
  }

  /// Where the notice is stored. The tenant's namespace comes first, for the stores' access rules.
  var storageKey: NamespacedKey {
    NamespacedKey(
      namespace: "_notice.\(key.namespace)",
      key: "\(kind.rawValue)/\(kind == .refused ? key.key : subject)")
  }
}
