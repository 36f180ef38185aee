import Core
import FoundationEssentials
import JSON

/// A `coordination.k8s.io/v1` Lease
/// (https://kubernetes.io/docs/reference/kubernetes-api/cluster-resources/lease-v1/).
package struct KubernetesLease: Sendable {
  /// The `spec` of a held Lease. Only its `renewTime` is read back.
  package struct Holder: Sendable {
    let identity: String
    let durationSeconds: Int
    let renewedAt: Int

    package init(identity: String, durationSeconds: Int, renewedAtUnixMilliseconds: Int) {
      self.identity = identity
      self.durationSeconds = min(max(durationSeconds, 1), Int(Int32.max))
      renewedAt = renewedAtUnixMilliseconds
    }
  }

  package let name: String
  /// Nil until the Lease has been created.
  package private(set) var uid: String?
  /// The resource version, which increases with every write of any Lease (KEP-5504). It is 0 until
  /// the Lease has been created.
  package private(set) var version: UInt64 = 0
  /// Whether the Lease was deleted and only waits for its finalizers.
  package private(set) var isTerminating = false
  /// The stored `spec.renewTime`, in Unix milliseconds.
  package private(set) var renewedAt: Int?
  package var labels: [String: String] = [:]
  package var annotations: [String: String] = [:]
  package var finalizers: [String] = []
  package var holder: Holder?

  package init(name: String) { self.name = name }

  init(decoding node: JSONNode) throws(KubernetesError) {
    guard let metadata = try? node.field("metadata").map(JSONValue.init),
      let name = metadata["name"]?.string, let uid = metadata["uid"]?.string,
      let version = metadata["resourceVersion"]?.string.flatMap({ UInt64($0) })
    else {
      throw KubernetesError(.malformed, "the response is not a Lease with a numeric version")
    }
    self.name = name
    self.uid = uid
    self.version = version
    isTerminating = metadata["deletionTimestamp"]?.string != nil
    labels = Self.strings(metadata["labels"])
    annotations = Self.strings(metadata["annotations"])
    finalizers = metadata["finalizers"]?.array?.compactMap(\.string) ?? []
    renewedAt = (try? node.field("spec", "renewTime")?.string).flatMap(Self.unixMilliseconds)
  }

  /// Formats Unix milliseconds as a `MicroTime`, which needs exactly six fractional digits.
  static func microTime(_ unixMilliseconds: Int) -> String {
    RFC3339Timestamp.text(unixMilliseconds: unixMilliseconds).dropLast() + "000Z"
  }

  /// Parses a `MicroTime` in UTC. A `Date` cannot hold its fraction exactly.
  private static func unixMilliseconds(_ text: String) -> Int? {
    guard let date = try? Date(text.prefix(19) + "Z", strategy: .iso8601),
      let fraction = Int(text.dropFirst(20).prefix(3))
    else { return nil }
    return max(Int(date.timeIntervalSince1970) * 1000 + fraction, 0)
  }

  private static func strings(_ value: JSONValue?) -> [String: String] {
    var strings: [String: String] = [:]
    for (name, value) in value?.object?.members ?? [] { strings[name] = value.string }
    return strings
  }

  /// The request body. The UID and the version are preconditions. Without the UID, an update would
  /// recreate a deleted Lease.
  var encoded: [UInt8] {
    var writer = JSONWriter(reserving: 1024)
    writer.object { lease in
      lease.field("apiVersion", "coordination.k8s.io/v1")
      lease.field("kind", "Lease")
      lease.object("metadata") { metadata in
        metadata.field("name", name)
        if let uid {
          metadata.field("uid", uid)
          metadata.field("resourceVersion", String(version))
          // One empty entry turns off field tracking, which costs the API server CPU on each write.
          metadata.array("managedFields") { $0.object { _ in } }
        }
        metadata.object("labels") { for (name, value) in labels { $0.field(name, value) } }
        metadata.object("annotations") {
          for (name, value) in annotations { $0.field(name, value) }
        }
        metadata.array("finalizers") { for name in finalizers { $0.string(name) } }
      }
      guard let holder else { return }
      lease.object("spec") { spec in
        spec.field("holderIdentity", holder.identity)
        spec.field("leaseDurationSeconds", holder.durationSeconds)
        spec.field("renewTime", Self.microTime(holder.renewedAt))
      }
    }
    return writer.bytes
  }
}
