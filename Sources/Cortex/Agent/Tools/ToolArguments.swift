package import JSON

/// Reads what a model has passed to a tool. What it got wrong is told to it, with what is allowed.
package struct ToolArguments: Sendable {
  private let object: JSONValue

  package init(_ arguments: JSONValue) { object = arguments }

  /// - Throws: ``ToolError`` if there is none, or something else than a text.
  package func string(_ name: String) throws(ToolError) -> String {
    guard let text = try optionalString(name), !text.isEmpty else {
      throw ToolError("\(name) is missing: give it as a string.")
    }
    return text
  }

  package func optionalString(_ name: String) throws(ToolError) -> String? {
    switch object[name] {
    case nil, .null?: return nil
    case .string(let text)?: return text
    default: throw ToolError("\(name) has to be a string.")
    }
  }

  /// - Returns: nil if there is none. Numbers in strings count, since models send them.
  package func integer(_ name: String, in range: ClosedRange<Int>) throws(ToolError) -> Int? {
    switch object[name] {
    case nil, .null?: return nil
    case let value?:
      guard let number = value.integer ?? value.string.flatMap({ Int($0) }), range.contains(number)
      else {
        throw ToolError(
          "\(name) has to be a whole number from \(range.lowerBound) to \(range.upperBound).")
      }
      return number
    }
  }
}
