import JSON

extension JSONDocument.Limits {
  /// The limits of one Kubernetes object. etcd stores up to 1.5 MiB, but escapes can make the JSON six
  /// times as large.
  ///
  /// A tenant chooses how deeply `managedFields` are nested. Parsing does not recurse, but making a
  /// `JSONValue` does, so convert only fields that have a schema.
  static let object = Self(bytes: 32 << 20, depth: .max, values: 4 << 20)
}

extension JSONNode {
  /// Parses an object that the API server has sent.
  ///
  /// - Throws: `.malformed` if it is not JSON, or exceeds the limits of an object.
  init(response bytes: [UInt8]) throws(KubernetesError) {
    do throws(JSONError) {
      self = try JSONDocument(parsing: bytes, limits: .object).root
    } catch {
      throw KubernetesError(.malformed, "the response cannot be read: \(error)")
    }
  }
}
