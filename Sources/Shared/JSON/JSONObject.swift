/// A JSON object that keeps its members in insertion order. Equality ignores order, as in RFC 8259.
package struct JSONObject: Sendable, Hashable {
  /// Up to this many members, comparing keys is faster than hashing them.
  private static let maximumUnindexedCount = 16

  package private(set) var members: [(key: String, value: JSONValue)] = []
  /// Where each key is in `members`. It is nil until the object has become large.
  private var positions: [String: Int]?

  package init() {}

  /// Creates an empty object with room for `capacity` members.
  package init(reserving capacity: Int) { members.reserveCapacity(capacity) }

  package subscript(key: String) -> JSONValue? {
    get { position(of: key).map { members[$0].value } }
    set {
      switch (position(of: key), newValue) {
      case (let position?, let value?): members[position].value = value
      case (let position?, nil):
        members.remove(at: position)
        positions?[key] = nil
        for index in position..<members.count { positions?[members[index].key] = index }
      case (nil, let value?): append(key, value)
      case (nil, nil): break
      }
    }
  }

  /// Adds a member whose key the object does not have yet.
  package mutating func append(_ key: String, _ value: JSONValue) {
    assert(position(of: key) == nil)
    positions?[key] = members.count
    members.append((key, value))
    guard positions == nil, members.count > Self.maximumUnindexedCount else { return }
    positions = Dictionary(uniqueKeysWithValues: members.enumerated().map { ($1.key, $0) })
  }

  private func position(of key: String) -> Int? {
    if let positions { positions[key] } else { members.indices.first { members[$0].key == key } }
  }

  package static func == (left: JSONObject, right: JSONObject) -> Bool {
    left.members.count == right.members.count
      && left.members.allSatisfy { right[$0.key] == $0.value }
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(Set(members.map(\.key)))
  }
}
