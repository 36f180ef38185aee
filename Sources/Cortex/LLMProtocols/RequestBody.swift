package import JSON

/// A client's JSON request body, with accessors whose errors name the field. Null counts as
/// missing.
package struct RequestBody: Sendable {
  package let root: JSONNode

  package init(parsing bytes: [UInt8], limits: RequestLimits) throws(APIError) {
    do {
      root = try JSONDocument(parsing: bytes, limits: limits.json).root
    } catch {
      throw .invalidJSON(error)
    }
    guard root.isObject else {
      throw .invalidRequest("The body must be a JSON object.", code: "invalid_json")
    }
  }

  /// Returns a field of `parent`, or of the body if `parent` is nil.
  package func field(_ name: String, in parent: JSONNode? = nil) throws(APIError) -> JSONNode? {
    try RequestField(node: parent ?? root).field(name)?.node
  }

  /// Returns the requested model.
  ///
  /// - Throws: Status 400 for other spellings such as `Model`. Some providers match keys
  ///   case-insensitively and use the last, so a different model than the checked one would run.
  package func model() throws(APIError) -> String? {
    for (key, _) in root.members where key.utf8.count == "model".utf8.count {
      guard key != "model", key.lowercased() == "model" else { continue }
      throw .invalidRequest("The field name must be model, not \(key).", param: key)
    }
    return try string("model")
  }

  package func string(_ name: String, in parent: JSONNode? = nil) throws(APIError) -> String? {
    guard let value = try field(name, in: parent) else { return nil }
    guard let string = value.string else { throw Self.typeMismatch(name, "a string") }
    return string
  }

  package func bool(_ name: String, in parent: JSONNode? = nil) throws(APIError) -> Bool? {
    guard let value = try field(name, in: parent) else { return nil }
    guard let bool = value.bool else { throw Self.typeMismatch(name, "true or false") }
    return bool
  }

  package func integer(
    _ name: String, in range: ClosedRange<Int>
  ) throws(APIError) -> Int? {
    guard let value = try field(name) else { return nil }
    guard let integer = value.wholeNumber, range.contains(integer) else {
      let bound = range.upperBound == .max ? "or more" : "to \(range.upperBound)"
      throw Self.typeMismatch(name, "a whole number, \(range.lowerBound) \(bound)")
    }
    return integer
  }

  package func object(_ name: String) throws(APIError) -> JSONNode? {
    guard let value = try field(name) else { return nil }
    guard value.isObject else { throw Self.typeMismatch(name, "an object") }
    return value
  }

  package func array(_ name: String, atMost limit: Int) throws(APIError) -> JSONNode? {
    guard let value = try field(name) else { return nil }
    guard value.isArray else { throw Self.typeMismatch(name, "an array") }
    guard value.elementCount <= limit else {
      throw .invalidRequest("\(name) has more than \(limit) elements.", param: name)
    }
    return value
  }

  private static func typeMismatch(_ name: String, _ allowed: String) -> APIError {
    .invalidRequest("\(name) must be \(allowed).", param: name, code: "invalid_type")
  }
}
