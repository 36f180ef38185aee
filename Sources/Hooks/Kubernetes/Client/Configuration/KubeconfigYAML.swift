import CLibYAML
import JSON

/// Converts the YAML of a kubeconfig file to JSON values, using libyaml's event parser.
///
/// Aliases are rejected, so the result cannot be larger than the input implies. Plain scalars are
/// strings, except for `true`, `false` and `null`.
final class KubeconfigYAML {
  /// A syntax error or an unsupported construct.
  struct ParseError: Error {
    /// The line number, starting at 1.
    let line: Int
    let reason: String
  }

  private static let maximumDepth = 32

  /// libyaml keeps pointers to its parser, so the address must be stable.
  private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
  private let input: UnsafeBufferPointer<UInt8>
  private var event = yaml_event_t()

  /// - Parameter input: Must stay valid while the document is read.
  private init(_ input: UnsafeBufferPointer<UInt8>) {
    self.input = input
    yaml_parser_initialize(parser)
    yaml_parser_set_input_string(parser, input.baseAddress, input.count)
  }

  deinit {
    yaml_event_delete(&event)
    yaml_parser_delete(parser)
    parser.deallocate()
  }

  /// Parses a single document. An empty text is null.
  static func parse(_ text: String) throws(ParseError) -> JSONValue {
    if text.isEmpty { return .null }
    return try Array(text.utf8).withUnsafeBufferPointer { bytes throws(ParseError) in
      try KubeconfigYAML(bytes).document()
    }
  }

  private func document() throws(ParseError) -> JSONValue {
    try advance()  // The start of the stream.
    guard try advance() == YAML_DOCUMENT_START_EVENT else { return .null }
    if try advance() == YAML_SCALAR_EVENT, event.data.scalar.length > 0 {
      throw failure("expected `name: value`")
    }
    let root = try node(depth: 1)
    try advance()  // The end of the document.
    guard try advance() == YAML_STREAM_END_EVENT else {
      throw failure("there is more than one document")
    }
    return root
  }

  /// Reads the node that starts at the current event.
  private func node(depth: Int) throws(ParseError) -> JSONValue {
    if event.type == YAML_SCALAR_EVENT { return scalar }
    guard depth <= Self.maximumDepth else {
      throw failure("it is nested more than \(Self.maximumDepth) levels deep")
    }
    switch event.type {
    case YAML_SEQUENCE_START_EVENT:
      var items: [JSONValue] = []
      while try advance() != YAML_SEQUENCE_END_EVENT { items.append(try node(depth: depth + 1)) }
      return .array(items)
    case YAML_MAPPING_START_EVENT:
      var object = JSONObject()
      while try advance() != YAML_MAPPING_END_EVENT {
        guard event.type == YAML_SCALAR_EVENT else { throw failure("a key is not a string") }
        let key = scalarText
        guard key != "<<" else { throw failure("merge keys are not supported") }
        guard object[key] == nil else { throw failure("\(key) appears twice") }
        try advance()
        object[key] = try node(depth: depth + 1)
      }
      return .object(object)
    default: throw failure("aliases are not supported")
    }
  }

  private var scalarText: String {
    let scalar = event.data.scalar
    return String(
      decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
  }

  private var scalar: JSONValue {
    let text = scalarText
    guard event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE else { return .string(text) }
    switch text {
    case "", "~", "null": return .null
    case "true", "false": return .bool(text == "true")
    default: return .string(text)
    }
  }

  /// Moves to the next event and returns its type.
  @discardableResult
  private func advance() throws(ParseError) -> yaml_event_type_t {
    yaml_event_delete(&event)
    guard yaml_parser_parse(parser, &event) == 1 else {
      let problem = parser.pointee.problem.map { String(cString: $0) } ?? "invalid YAML"
      // For an invalid character, libyaml reports only a byte offset.
      let line =
        parser.pointee.error == YAML_READER_ERROR
        ? input.prefix(parser.pointee.problem_offset).count { $0 == UInt8(ascii: "\n") }
        : parser.pointee.problem_mark.line
      throw ParseError(line: line + 1, reason: problem)
    }
    return event.type
  }

  private func failure(_ reason: String) -> ParseError {
    ParseError(line: event.start_mark.line + 1, reason: reason)
  }
}
