package import Coordination
package import ServiceKit

/// Which keys `status` shows.
package enum WantedKeys: Sendable {
  /// All that the store has.
  case all
  /// This one, also if the store has nothing of it.
  case one(NamespacedKey)
  /// Those of the store that look like this; `*` stands for any text, also for none.
  case like(String)

  /// The key argument of `status`; faults go to the reader.
  package static func read(_ text: String?, _ reader: inout OptionReader) -> WantedKeys {
    guard let text else { return .all }
    if text.utf8.contains(UInt8(ascii: "*")) { return .like(text) }
    if let key = NamespacedKey(parsing: text) { return .one(key) }
    reader.rejectArgument(
      "KEY", value: text, allowed: "<namespace>/<key>, or a pattern such as '<namespace>/*'")
    return .all
  }

  package func contains(_ key: NamespacedKey) -> Bool {
    switch self {
    case .all: true
    case .one(let wanted): key == wanted
    case .like(let pattern): Self.matches(Array(key.description.utf8), Array(pattern.utf8))
    }
  }

  /// Goes back to the last `*` only, so that no pattern takes long.
  private static func matches(_ text: [UInt8], _ pattern: [UInt8]) -> Bool {
    var (position, place) = (0, 0)
    var star: (place: Int, position: Int)?
    while position < text.count {
      if place < pattern.count, pattern[place] == UInt8(ascii: "*") {
        star = (place, position)
        place += 1
      } else if place < pattern.count, pattern[place] == text[position] {
        place += 1
        position += 1
      } else if let last = star {
        star = (last.place, last.position + 1)
        place = last.place + 1
        position = last.position + 1
      } else {
        return false
      }
    }
    return pattern[place...].allSatisfy { $0 == UInt8(ascii: "*") }
  }
}
