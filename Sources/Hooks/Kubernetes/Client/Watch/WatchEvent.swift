import JSON

/// One event of a watch response
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes).
enum WatchEvent {
  /// The object was added or modified.
  case upserted(JSONNode)
  /// The object was deleted. The payload is its last state.
  case deleted(JSONNode)
  /// Only the resource version has advanced.
  case bookmark

  /// Parses one line of a watch response.
  ///
  /// - Returns: The event, and the resource version from which to resume after it.
  /// - Throws: The status of an `ERROR` event, such as an expired resource version.
  static func parse(
    _ line: [UInt8]
  ) throws(KubernetesError) -> (event: WatchEvent, resourceVersion: String) {
    let type: String
    let object: JSONNode
    let version: String
    let status: (code: Int?, message: String?)
    do throws(JSONError) {
      let root = try JSONDocument(parsing: line, limits: .object).root
      type = try root.field("type")?.string ?? ""
      guard let node = try root.field("object") else { throw JSONError(.unexpectedEnd, at: 0) }
      object = node
      version = try object.field("metadata", "resourceVersion")?.string ?? ""
      status = (try object.field("code")?.integer, try object.field("message")?.string)
    } catch {
      throw KubernetesError(.malformed, "a watch event cannot be read: \(error)")
    }
    switch type {
    case "ADDED", "MODIFIED": return (.upserted(object), version)
    case "DELETED": return (.deleted(object), version)
    case "BOOKMARK": return (.bookmark, version)
    case "ERROR":
      throw KubernetesClient.error(
        status: status.code ?? 500, "the watch ended: \(status.message ?? "no reason given")")
    default: throw KubernetesError(.malformed, "a watch has an event of unknown type \(type)")
    }
  }
}
