package import JSON

/// Reads a tool's arguments. Errors tell the model what is allowed.
package struct ToolArguments: Sendable {
  private let object: JSONValue

  package init(_ arguments: JSONValue) { object = arguments }

  /// Returns a required, non-empty string.
  package func string(_ name: String) throws(ToolError) -> String {
    guard let text = try optionalString(name), !text.isEmpty else {
      throw ToolError("\(name) is missing: pass a non-empty string.")
    }
    return text
  }

  package func optionalString(_ name: String) throws(ToolError) -> String? {
    switch object[name] {
    case nil, .null?: return nil
    case .string(let text)?: return text
    default: throw ToolError("\(name) must be a string.")
    }
  }

  /// Returns an optional integer. Numeric strings are accepted, because models send them.
  package func integer(_ name: String, in range: ClosedRange<Int>) throws(ToolError) -> Int? {
    switch object[name] {
    case nil, .null?: return nil
    case let value?:
      guard let number = value.integer ?? value.string.flatMap({ Int($0) }), range.contains(number)
      else {
        throw ToolError(
          "\(name) must be an integer from \(range.lowerBound) to \(range.upperBound).")
      }
      return number
    }
  }
}
