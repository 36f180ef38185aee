package import JSON

/// The fields of a PriorityClass that order the queue.
package struct PriorityClass: Sendable {
  package let name: String
  let value: Int
  let isDefault: Bool

  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init(_ object: JSONNode) throws(JSONError) {
    name = try object.field("metadata", "name")?.string ?? ""
    value = try object.field("value")?.integer ?? 0
    isDefault = try object.field("globalDefault")?.bool == true
  }
}
