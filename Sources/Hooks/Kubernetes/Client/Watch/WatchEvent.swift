import JSON

/// One line of a watch
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes).
enum WatchEvent {
  /// Added or changed.
  case present(JSONNode)
  /// As it was last.
  case deleted(JSONNode)
  /// Nothing else happened up to its version.
  case bookmark

  /// The largest event: an object has at most some MiB.
  static let maximumBytes = 8 << 20

  /// - Returns: the event, and the version from which a new watch would go on after it.
  /// - Throws: what the server says in an event `ERROR`, such as that a version is too old.
  static func parse(
    _ line: [UInt8]
  ) throws(KubernetesError) -> (event: WatchEvent, resourceVersion: String) {
    let type: String
    let object: JSONNode
    let version: String
    let status: (code: Int?, message: String?)
    do throws(JSONError) {
      let root = try JSONDocument(parsing: line).root
      type = try root.field("type")?.string ?? ""
      guard let node = try root.field("object") else { throw JSONError(.unexpectedEnd, at: 0) }
      object = node
      version = try object.field("metadata", "resourceVersion")?.string ?? ""
      status = (try object.field("code")?.integer, try object.field("message")?.string)
    } catch {
      throw KubernetesError(.malformed, "an event of a watch cannot be read: \(error)")
    }
    switch type {
    case "ADDED", "MODIFIED": return (.present(object), version)
    case "DELETED": return (.deleted(object), version)
    case "BOOKMARK": return (.bookmark, version)
    case "ERROR":
      throw KubernetesClient.error(
        status: status.code ?? 500, "the watch ended: \(status.message ?? "no reason given")")
    default: throw KubernetesError(.malformed, "a watch has an event of unknown type \(type)")
    }
  }
}
