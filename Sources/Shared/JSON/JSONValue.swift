/// A mutable JSON tree. ``JSONDocument`` is cheaper if you only read.
package enum JSONValue: Sendable, Hashable {
  case null
  case bool(Bool)
  /// A number, kept as text to avoid rounding.
  case number(String)
  case string(String)
  /// A string that is written without escaping it again. It equals the `string` that it stands for,
  /// but does not match a `case .string` pattern: read it with the `string` property.
  case escapedString(JSONString)
  case array([JSONValue])
  case object(JSONObject)

  /// Copies a parsed value.
  package init(_ node: JSONNode) throws(JSONError) { try self.init(node, keepsEscapes: false) }

  /// Copies a parsed value.
  ///
  /// - Parameter keepsEscapes: Whether long strings become ``escapedString(_:)``.
  package init(_ node: JSONNode, keepsEscapes: Bool) throws(JSONError) {
    let storage = node.storage
    switch storage.tape[node.index].kind {
    case .null: self = .null
    case .bool: self = .bool(node.bool == true)
    case .number: self = .number(node.number ?? "0")
    case .string where keepsEscapes && node.byteCount > 64:
      self = .escapedString(JSONString(node)?.copied ?? "")
    case .string: self = .string(storage.string(at: node.index))
    case .array:
      var elements: [JSONValue] = []
      elements.reserveCapacity(node.elementCount)
      for index in node.children(of: .array) {
        let element = JSONNode(storage: storage, index: index)
        elements.append(try JSONValue(element, keepsEscapes: keepsEscapes))
      }
      self = .array(elements)
    case .object:
      var object = JSONObject(reserving: node.children(of: .object).count { _ in true })
      for index in node.children(of: .object) {
        let key = storage.string(at: index)
        let value = JSONNode(storage: storage, index: index + 1)
        guard object[key] == nil else { throw JSONError(.duplicateKey(key), at: value.offset) }
        object.append(key, try JSONValue(value, keepsEscapes: keepsEscapes))
      }
      self = .object(object)
    }
  }

  package init(
    parsing bytes: [UInt8], limits: JSONDocument.Limits = .init()
  ) throws(JSONError) {
    self = try JSONValue(JSONDocument(parsing: bytes, limits: limits).root)
  }

  package init(parsing text: String) throws(JSONError) {
    self = try JSONValue(parsing: Array(text.utf8))
  }

  package var encoded: [UInt8] {
    var writer = JSONWriter(reserving: 256)
    write(to: &writer)
    return writer.bytes
  }

  package func write(to writer: inout JSONWriter) {
    switch self {
    case .null: writer.null()
    case .bool(let value): writer.bool(value)
    case .number(let text): writer.raw(text.utf8)
    case .string(let text): writer.string(text)
    case .escapedString(let text): writer.string(escaped: text)
    case .array(let elements):
      writer.beginArray()
      for element in elements { element.write(to: &writer) }
      writer.endArray()
    case .object(let object):
      writer.beginObject()
      for (key, value) in object.members {
        writer.key(key)
        value.write(to: &writer)
      }
      writer.endObject()
    }
  }

  package var string: String? {
    switch self {
    case .string(let text): text
    case .escapedString(let text): text.decoded
    default: nil
    }
  }

  package var bool: Bool? {
    if case .bool(let value) = self { value } else { nil }
  }

  package var integer: Int? {
    if case .number(let text) = self { Int(text) } else { nil }
  }

  package var array: [JSONValue]? {
    if case .array(let value) = self { value } else { nil }
  }

  package var object: JSONObject? {
    if case .object(let value) = self { value } else { nil }
  }

  /// The member `key` of an object. Setting it on another type replaces that with an object.
  package subscript(key: String) -> JSONValue? {
    get { object?[key] }
    set {
      var changed = object ?? JSONObject()
      changed[key] = newValue
      self = .object(changed)
    }
  }

  package static func == (left: JSONValue, right: JSONValue) -> Bool {
    switch (left, right) {
    case (.null, .null): true
    case (.bool(let left), .bool(let right)): left == right
    case (.number(let left), .number(let right)): left == right
    case (.array(let left), .array(let right)): left == right
    case (.object(let left), .object(let right)): left == right
    case (.escapedString(let left), .escapedString(let right)) where left.contents == right.contents:
      true
    case (.string, _), (.escapedString, _): left.string == right.string
    default: false
    }
  }

  package func hash(into hasher: inout Hasher) {
    switch self {
    case .null: break
    case .bool(let value): hasher.combine(value)
    case .number(let text): hasher.combine(text)
    case .string, .escapedString: hasher.combine(string)
    case .array(let elements): hasher.combine(elements)
    case .object(let object): hasher.combine(object)
    }
  }
}

extension JSONValue: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral,
  ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
  package init(stringLiteral value: String) { self = .string(value) }
  package init(integerLiteral value: Int) { self = .number(String(value)) }
  package init(booleanLiteral value: Bool) { self = .bool(value) }
  package init(arrayLiteral elements: JSONValue...) { self = .array(elements) }

  package init(dictionaryLiteral elements: (String, JSONValue)...) {
    var object = JSONObject(reserving: elements.count)
    for (key, value) in elements { object[key] = value }
    self = .object(object)
  }
}
