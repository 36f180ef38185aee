import JSON

/// A JSON value in a client's request, with its path for error messages, such as
/// `messages.0.content.1.source`.
struct RequestField {
  let node: JSONNode

  /// Empty for the whole request.
  var path: String { node.path.joined(separator: ".") }

  /// Returns a member, or nil if it is missing or null.
  func field(_ name: String) throws(APIError) -> RequestField? {
    do {
      guard let value = try node.field(name), !value.isNull else { return nil }
      return RequestField(node: value)
    } catch {
      throw .invalidJSON(error)
    }
  }

  /// Returns the member `name`, or else the one with its older name.
  func field(_ name: String, or olderName: String) throws(APIError) -> RequestField? {
    if let field = try field(name) { field } else { try field(olderName) }
  }

  func required(_ name: String) throws(APIError) -> RequestField {
    guard let field = try field(name) else {
      let full = path.isEmpty ? name : "\(path).\(name)"
      throw .invalidRequest("\(full): Field required", param: full)
    }
    return field
  }

  func string() throws(APIError) -> String {
    guard let string = node.string else { throw typeMismatch("a string") }
    return string
  }

  /// Returns a string without decoding it, for text that is only passed on.
  func text() throws(APIError) -> JSONString {
    guard let text = JSONString(node) else { throw typeMismatch("a string") }
    return text
  }

  func strings() throws(APIError) -> [String] {
    try elements(atMost: 8192).map { element throws(APIError) in try element.string() }
  }

  func bool() throws(APIError) -> Bool {
    guard let bool = node.bool else { throw typeMismatch("true or false") }
    return bool
  }

  func integer(atLeast minimum: Int) throws(APIError) -> Int {
    guard let integer = node.wholeNumber, integer >= minimum else {
      throw typeMismatch("a whole number, \(minimum) or more")
    }
    return integer
  }

  func double() throws(APIError) -> Double {
    guard let number = node.number.flatMap({ Double($0) }), number.isFinite else {
      throw typeMismatch("a number")
    }
    return number
  }

  /// Returns a copy of the whole value.
  func value() throws(APIError) -> JSONValue {
    do { return try JSONValue(node, keepsEscapes: true) } catch { throw .invalidJSON(error) }
  }

  /// Returns the names of the members that are neither null nor in `known`.
  func names(otherThan known: Set<String>) -> [String] {
    node.members.filter { !$0.value.isNull && !known.contains($0.key) }.map(\.key)
  }

  func object() throws(APIError) -> RequestField {
    guard node.isObject else { throw typeMismatch("an object") }
    return self
  }

  func checkList(atMost limit: Int) throws(APIError) {
    guard node.isArray else { throw typeMismatch("a list") }
    guard node.elementCount <= limit else {
      throw .invalidRequest("\(path): more than \(limit) elements", param: path)
    }
  }

  func elements(atMost limit: Int) throws(APIError) -> [RequestField] {
    try checkList(atMost: limit)
    return node.elements.map { RequestField(node: $0) }
  }

  /// Decodes a message's content, which is a string or a list of typed objects.
  ///
  /// - Parameters:
  ///   - noun: The API's word for the objects, such as `blocks`.
  ///   - decode: Gets each object other than `text`, with its type.
  func content(
    of noun: String, atMost limit: Int,
    _ decode: (RequestField, String) throws(APIError) -> [ModelMessage.Part]
  ) throws(APIError) -> [ModelMessage.Part] {
    if let text = JSONString(node) { return .text(text) }
    guard node.isArray else { throw typeMismatch("a string or a list of \(noun)") }
    var parts: [ModelMessage.Part] = []
    for part in try elements(atMost: limit) {
      let type = try part.object().required("type").string()
      let new = type == "text" ? .text(try part.required("text").text()) : try decode(part, type)
      if parts.isEmpty { parts = new } else { parts += new }
      if let marker = try CacheMarker(of: part) { parts.append(.cacheMarker(marker)) }
    }
    return parts
  }

  func typeMismatch(_ allowed: String) -> APIError {
    .invalidRequest("\(path): Input should be \(allowed)", param: path)
  }

  func unsupported(_ what: String) -> APIError {
    .untranslatable(what, field: path)
  }
}
