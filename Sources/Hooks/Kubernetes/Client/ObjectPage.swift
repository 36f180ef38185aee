import JSON

/// One page of a list of objects.
struct ObjectPage {
  let items: [JSONNode]
  /// The resource version of the whole list, from which a watch can start.
  let resourceVersion: String
  /// Nil on the last page.
  let continueToken: String?

  /// A tenant chooses how deeply `managedFields` are nested. Parsing does not recurse, but making a
  /// `JSONValue` does, so convert only fields that have a schema.
  static let limits = JSONDocument.Limits(bytes: 32 << 20, depth: .max, values: 4 << 20)

  init(parsing bytes: [UInt8]) throws(KubernetesError) {
    do throws(JSONError) {
      let root = try JSONDocument(parsing: bytes, limits: Self.limits).root
      guard let version = try root.field("metadata", "resourceVersion")?.string, !version.isEmpty
      else { throw JSONError(.unexpectedEnd, at: 0) }
      resourceVersion = version
      let next = try root.field("metadata", "continue")?.string
      continueToken = next?.isEmpty == false ? next : nil
      items = try root.field("items")?.elements ?? []
    } catch {
      throw KubernetesError(.malformed, "the response is not a list of objects: \(error)")
    }
  }
}
