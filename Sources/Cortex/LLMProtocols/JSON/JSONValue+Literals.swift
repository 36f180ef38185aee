import JSON

extension JSONValue {
  init(_ number: Int) { self = .number(String(number)) }

  /// `number` must be finite. A whole number is written without a fraction.
  init(_ number: Double) { self = .number(Int(exactly: number).map(String.init) ?? String(number)) }

  /// The value that `write` writes.
  init(writing write: (inout JSONWriter) -> Void) {
    var writer = JSONWriter()
    write(&writer)
    self = (try? JSONValue(parsing: writer.bytes, limits: .init(bytes: 64 << 20))) ?? .null
  }

  /// The value as JSON, for a prompt.
  var text: String { String(decoding: encoded, as: UTF8.self) }

  /// An object of the members that are not nil.
  static func compact(_ members: KeyValuePairs<String, JSONValue?>) -> JSONValue {
    var object = JSONObject()
    for (key, value) in members { object[key] = value }
    return .object(object)
  }
}
