import Core
import Crypto
package import JSON
package import Kubernetes
package import PodContract

/// The custom resource `Lock` or `Semaphore` of one installation. Nothing decides by its objects.
package struct KeyStatusResource: Sendable {
  /// An object, with its namespace and name as `id`. The status is nil if an edit has made it unreadable.
  package typealias Object = (id: NamespacedKey, status: KeyStatus?)

  private static let hashLength = 16

  package let objects: CustomObjects
  private let variant: String?

  package init(of identity: HookIdentity) {
    objects = CustomObjects(
      kind: identity.isLock ? "Lock" : "Semaphore",
      apiVersion: "hippocampus.kaidotio.github.io/v1alpha1",
      manager: identity.serviceName)
    variant = identity.variant
  }

  /// Reads an object of a list or a watch.
  package static func decode(_ node: JSONNode) -> Object {
    func text(_ name: String) -> String { (try? node.field("metadata", name))?.string ?? "" }
    let status = try? node.field("status").map(JSONValue.init)?.decode(KeyStatus.self)
    return (NamespacedKey(namespace: text("namespace"), key: text("name")), status)
  }

  /// Returns the name of a key's object. That is the key itself, unless it is no DNS subdomain (RFC 1123) or
  /// could be another key's name. Otherwise the name ends in a hash.
  package func name(of key: String) -> String {
    let isValid = key.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
      let isPlain =
        label.utf8.allSatisfy { $0.isAlphanumeric(or: "-") } && label == label.lowercased()
      return isPlain && !label.isEmpty && !label.hasPrefix("-") && !label.hasSuffix("-")
    }
    let end = key.split(separator: "-").last ?? ""
    let endsInHash = end.count == Self.hashLength && end.allSatisfy(\.isHexDigit)
    if isValid, !endsInHash, key.utf8.count <= 253, variant == nil { return key }
    let hash = SHA256.hash(data: Array("\(variant ?? "")/\(key)".utf8)).hexString
    let words = key.utf8.prefix(40).split { !$0.isAlphanumeric(or: "") }
      .map { String(decoding: $0, as: UTF8.self).lowercased() }
    return (words + [String(hash.prefix(Self.hashLength))]).joined(separator: "-")
  }

  /// Creates or changes an object, or deletes it if `status` is nil.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func write(_ status: KeyStatus?, to id: NamespacedKey, with client: KubernetesClient)
    async throws
  {
    let value = try status.map { try JSONValue(parsing: $0.encoded) }
    try await objects.setStatus(value, of: id.key, in: id.namespace, with: client)
  }
}
