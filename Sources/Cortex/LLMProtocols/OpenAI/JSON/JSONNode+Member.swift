package import JSON

extension JSONNode {
  /// The member called `name`, or nil if there is none, or more than one.
  ///
  /// For what providers send: there is nobody to tell about a key that is there twice. What clients
  /// send is read with ``JSONNode/field(_:)``, which refuses it.
  package func member(_ name: String) -> JSONNode? { try? field(name) }

  /// The member unless it is null: both mean "not given" in this API.
  package func present(_ name: String) -> JSONNode? {
    member(name).flatMap { $0.isNull ? nil : $0 }
  }
}

extension JSONWriter {
  /// Writes a text, or null.
  package mutating func optionalField(_ name: String, _ value: String?) {
    key(name)
    if let value { string(value) } else { null() }
  }
}
