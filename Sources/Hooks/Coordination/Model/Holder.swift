import JSON
package import PodContract

/// Describes the Pod that holds or waits for a lock or a semaphore permit. It is kept for messages
/// and status pages, and proves no ownership.
package struct Holder: Sendable, Hashable {
  /// The Pod's name, or its `generateName` if it has no name yet.
  package var pod: String
  /// The Pod's namespace, if it is not the key's. That needs a limit which an administrator has shared.
  package private(set) var namespace: String?
  /// Whether `pod` is a `generateName` prefix.
  package var isGeneratedName: Bool
  /// The UID of the Pod that the token is bound to. Nil for a claim, which is a lock or permit that
  /// the webhook took at admission and that no sidecar has bound yet.
  package var podUID: String?
  /// The Pod's node, or nil before the Pod is scheduled.
  package var node: String?
  /// The controller, as `Kind/name`.
  package var owner: String?
  /// The public ID of the sidecar's claim. It distinguishes sidecars of one Pod that share a key.
  package var claimID: String?
  /// The installation that admitted the Pod. Only it can tell whether the Pod exists.
  package var issuer: String?
  /// When the lock or permit was taken, in Unix seconds by the holder's clock.
  package var since: Int
  /// The IDs of the tokens with which the sidecar may change a Lease directly. Only the webhook sets
  /// them, and they are not part of the stored or transmitted description.
  package var credentialIDs: [String] = []
  /// The public ID of the first lock under which the Pod ran, if it may have kept data since. The store then
  /// grants the lock only while that is its last holder. It is not part of the description either.
  package var firstGrantID: String?

  /// Describes a Pod that holds or waits since `since`, in Unix seconds. Without `podUID`, it
  /// describes a claim.
  package init(
    pod: String, isGeneratedName: Bool = false, podUID: String? = nil, node: String? = nil,
    owner: String? = nil, since: Int
  ) {
    self.pod = pod
    self.isGeneratedName = isGeneratedName
    self.podUID = podUID
    self.node = node
    self.owner = owner
    self.since = since
  }

  /// The Pod's name for messages.
  package var displayName: String {
    (namespace.map { "\($0)/" } ?? "") + pod + (isGeneratedName ? "…" : "")
  }

  /// Records the Pod's namespace, unless it is that of `key`.
  package mutating func setNamespace(_ name: String, for key: NamespacedKey) {
    namespace = name == key.namespace ? nil : name
  }

  /// Whether the lock or permit is a claim or is bound to this Pod.
  func isAvailable(to podUID: String?) -> Bool { self.podUID == nil || self.podUID == podUID }

  /// What a store records as the last holder of `key` when it grants `token`. Nil for the hooks' own locks.
  ///
  /// The Pod's UID would not do. A request that it sent before its first run can arrive after another Pod's turn.
  func lastHolderID(of key: NamespacedKey, token: Token) -> String? {
    let isPod = podUID != nil || !pod.isEmpty
    return key.isTenantKey && isPod ? firstGrantID ?? token.publicID : nil
  }

  /// Removes ``credentialIDs``, and returns the newest `limit` of them and of `earlier` ones, or nil
  /// if there are none.
  ///
  /// The sidecar may have missed the response that brought its next token, and a request with its
  /// previous one may arrive late.
  mutating func takeCredentialIDs(after earlier: [String]?, limit: Int) -> [String]? {
    let current = exchange(&credentialIDs, with: [])
    let all = (earlier ?? []).filter { !current.contains($0) } + current
    return all.isEmpty ? nil : all.suffix(limit)
  }

  /// Parses ``text``. Returns nil for anything else, such as another implementation's value.
  package init?(parsing text: String) {
    let parts = text.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let json = try? JSONValue(parsing: String(parts[1])) else { return nil }
    self.init(
      pod: json["pod"]?.string ?? json["generateName"]?.string ?? "",
      isGeneratedName: json["pod"] == nil,
      podUID: parts[0] == "-" || parts[0].isEmpty ? nil : String(parts[0]),
      node: json["node"]?.string,
      owner: json["owner"]?.string,
      since: Self.clamped(json["since"]?.integer ?? 0))
    namespace = json["namespace"]?.string
    claimID = json["claim"]?.string
    issuer = json["issuer"]?.string
  }

  /// Limits a time to the year 9999, so that values written by other clients cannot overflow.
  private static func clamped(_ since: Int) -> Int { min(max(since, 0), 253_402_300_799) }

  /// The stored form, `<pod uid or -> <JSON>`. Lua scripts read the UID without parsing JSON.
  package var text: String {
    var writer = JSONWriter(reserving: 128)
    writer.object { object in
      object.field(isGeneratedName ? "generateName" : "pod", pod)
      if let namespace { object.field("namespace", namespace) }
      if let node { object.field("node", node) }
      if let owner { object.field("owner", owner) }
      if let claimID { object.field("claim", claimID) }
      if let issuer { object.field("issuer", issuer) }
      object.field("since", since)
    }
    return "\(podUID ?? "-") \(writer.string)"
  }
}

extension Holder: Codable {
  private enum CodingKeys: CodingKey {
    case pod, namespace, isGeneratedName, podUID, node, owner, claimID, issuer, since
  }

  package init(from decoder: any Decoder) throws {
    let fields = try decoder.container(keyedBy: CodingKeys.self)
    self.init(
      pod: try fields.decode(String.self, forKey: .pod),
      isGeneratedName: try fields.decodeIfPresent(Bool.self, forKey: .isGeneratedName) ?? false,
      podUID: try fields.decodeIfPresent(String.self, forKey: .podUID),
      node: try fields.decodeIfPresent(String.self, forKey: .node),
      owner: try fields.decodeIfPresent(String.self, forKey: .owner),
      since: Self.clamped(try fields.decode(Int.self, forKey: .since)))
    namespace = try fields.decodeIfPresent(String.self, forKey: .namespace)
    claimID = try fields.decodeIfPresent(String.self, forKey: .claimID)
    issuer = try fields.decodeIfPresent(String.self, forKey: .issuer)
  }
}
