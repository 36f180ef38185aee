import FoundationEssentials

extension JSONValue {
  /// Decodes untrusted JSON as `type`. Use it instead of `JSONDecoder`, which has no limits that can
  /// be set, accepts repeated keys, and can trap on untrusted numbers.
  ///
  /// ```swift
  /// let ports = try JSONValue(parsing: bytes, limits: .init(depth: 2)).decode([UInt16].self)
  /// ```
  ///
  /// - Parameters:
  ///   - type: The type to decode.
  ///   - allowsFractions: Whether short numbers up to 10^15 may have a fraction or an exponent. All
  ///     other numbers must be 64-bit integers, even in fields that `type` ignores.
  ///   - userInfo: The decoder's `userInfo`.
  /// - Throws: A `DecodingError`, which can quote the value, or an error of `type`'s initializer.
  package func decode<Value: Decodable>(
    _ type: Value.Type, allowsFractions: Bool = false,
    userInfo: [CodingUserInfoKey: any Sendable] = [:]
  ) throws -> Value {
    guard allNumbersSatisfy({ Self.isInteger($0) || (allowsFractions && Self.isShort($0)) }) else {
      throw DecodingError.dataCorrupted(
        .init(codingPath: [], debugDescription: "a number is not a 64-bit integer"))
    }
    let decoder = JSONDecoder()
    decoder.userInfo = userInfo
    return try decoder.decode(type, from: Data(encoded))
  }

  private func allNumbersSatisfy(_ predicate: (String) -> Bool) -> Bool {
    switch self {
    case .number(let text): predicate(text)
    case .array(let elements): elements.allSatisfy { $0.allNumbersSatisfy(predicate) }
    case .object(let object): object.members.allSatisfy { $0.value.allNumbersSatisfy(predicate) }
    default: true
    }
  }

  private static func isInteger(_ number: String) -> Bool {
    Int64(number) != nil || UInt64(number) != nil
  }

  private static func isShort(_ number: String) -> Bool {
    let exponent = number.drop { $0 != "e" && $0 != "E" }.filter(\.isNumber)
    guard number.utf8.count <= 32, exponent.count <= 2, let value = Double(number) else {
      return false
    }
    return value.magnitude <= 1e15
  }
}
