package import JSON

/// An ID in a request that may name something which a provider stores.
package struct ObjectID {
  /// What a provider does with the ID.
  package enum Use {
    /// It loads the object, so the ID must be the caller's.
    case reference
    /// It loads the object if it has one. Clients also send IDs that no provider has stored.
    case lookup
    /// The request has the object's content too.
    case label
  }

  /// The start of each ``name(ofEncrypted:)``.
  package static let encryptedPrefix = "encrypted:"

  package let text: String
  package let use: Use
  private let node: JSONNode?

  /// An ID in the path or the query.
  package init(_ text: String, use: Use) {
    self.text = text
    self.use = use
    node = nil
  }

  /// An ID in the body. Anything but a string is nobody's.
  init(_ node: JSONNode, use: Use) {
    text = node.string ?? ""
    self.use = use
    self.node = node
  }

  /// Whether an input item is a history that a provider has compacted, and that no other can read.
  package static func isProvidersCompaction(_ item: JSONNode) -> Bool {
    item.member("type")?.isString("compaction") == true
      && Compaction.message(content: item.member("encrypted_content")?.string) == nil
  }

  /// Returns what stands for encrypted reasoning, whose item may come back without an ID. Its end is a checksum.
  package static func name(ofEncrypted content: JSONNode) -> String? {
    content.string.map { encryptedPrefix + String(decoding: $0.utf8.suffix(64), as: UTF8.self) }
  }

  /// The field that has the ID, such as `input.0.id`.
  package var param: String? { node?.path.joined(separator: ".") }

  /// The error for an ID that is not the caller's. It does not tell whether the object exists.
  package var notFound: APIError {
    let message =
      "The ID \"\(text.prefix(128))\" was not found. An ID works only for the user who received "
      + "it from this gateway. Send the content or the history in the request."
    return APIError(
      status: 404,
      ErrorObject(message, type: "invalid_request_error", param: param, code: "not_found"))
  }
}
