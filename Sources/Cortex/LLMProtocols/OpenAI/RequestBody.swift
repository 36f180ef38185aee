package import JSON

/// The JSON object that a client sent, read field by field with errors that name the field.
///
/// A field that is null counts as one that is not there.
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

  /// - Parameter parent: the object that has the field; nil for the body itself.
  package func field(_ name: String, in parent: JSONNode? = nil) throws(APIError) -> JSONNode? {
    do {
      guard let value = try (parent ?? root).field(name), !value.isNull else { return nil }
      return value
    } catch {
      throw .invalidJSON(error)
    }
  }

  /// The model that is asked for.
  ///
  /// - Throws: 400 also for `Model` and the like: some providers read any spelling of a name, and the
  ///   last of them, so that the model here would not be the one that answers.
  package func model() throws(APIError) -> String? {
    for (key, _) in root.members where key != "model" && key.lowercased() == "model" {
      throw .invalidRequest("The field is called model, not \(key).", param: key)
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
    // `1e3` and `1000.0` are the same number in JSON.
    let number = value.integer ?? value.number.flatMap { Double($0) }.flatMap { Int(exactly: $0) }
    guard let integer = number, range.contains(integer) else {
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
    guard value.elements.count <= limit else {
      throw .invalidRequest("\(name) has more than \(limit) elements.", param: name)
    }
    return value
  }

  private static func typeMismatch(_ name: String, _ allowed: String) -> APIError {
    .invalidRequest("\(name) must be \(allowed).", param: name, code: "invalid_type")
  }
}
