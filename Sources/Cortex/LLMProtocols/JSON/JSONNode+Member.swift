package import JSON

extension JSONNode {
  /// Returns a member, or nil if it is missing or duplicated.
  ///
  /// Use this for provider responses. For client requests use `field(_:)`, which rejects
  /// duplicates.
  package func member(_ name: String) -> JSONNode? { try? field(name) }

  /// The value as an integer, however it is written: `1e3` and `1000.0` are the same number.
  package var wholeNumber: Int? {
    integer ?? number.flatMap { Double($0) }.flatMap { Int(exactly: $0) }
  }

  /// Returns a member, or nil if it is missing or null.
  package func nonNullMember(_ name: String) -> JSONNode? {
    member(name).flatMap { $0.isNull ? nil : $0 }
  }
}

extension JSONWriter {
  package mutating func field(_ name: String, json value: JSONValue) {
    key(name)
    value.write(to: &self)
  }

  /// Writes a string or null.
  package mutating func optionalField(_ name: String, _ value: String?) {
    key(name)
    if let value { string(value) } else { null() }
  }
}
