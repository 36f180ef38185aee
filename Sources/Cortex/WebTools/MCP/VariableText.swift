import Core

/// A text with `${NAME}` in it, for variables of the environment.
enum VariableText {
  struct Fault: Error, CustomStringConvertible {
    let description: String
  }

  /// Puts variables in their places. What they hold is not looked at again.
  static func expand(
    _ text: String, _ environment: [String: String]
  ) throws(Fault) -> String {
    var result = ""
    var rest = text[...]
    while let start = rest.firstRange(of: "${") {
      result += rest[..<start.lowerBound]
      rest = rest[start.upperBound...]
      guard let end = rest.firstIndex(of: "}") else {
        throw Fault(description: "a ${ has no } behind it")
      }
      result += try value(of: rest[..<end], environment)
      rest = rest[rest.index(after: end)...]
    }
    return result + rest
  }

  private static func value(
    of reference: Substring, _ environment: [String: String]
  ) throws(Fault) -> String {
    let defaultMark = reference.firstRange(of: ":-")
    let name = String(reference[..<(defaultMark?.lowerBound ?? reference.endIndex)])
    guard !name.isEmpty, name.unicodeScalars.allSatisfy({ ToolNames.allows($0) && $0 != "-" })
    else {
      throw Fault(description: "a ${…} does not hold the name of a variable")
    }
    if let value = environment[name], !value.isEmpty { return value }
    guard let defaultMark else {
      throw Fault(description: "the variable \(name.oneLine(to: 64)) is not set")
    }
    return String(reference[defaultMark.upperBound...])
  }
}
