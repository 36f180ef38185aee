import Coordination
package import PodContract
import ServiceKit

/// Selects the locks or semaphores, by key, that `status` shows.
package enum KeySelector: Sendable {
  case all
  /// One key, which is shown even if the store does not have it.
  case one(NamespacedKey)
  /// The keys that match a glob pattern, in which `*` matches any text.
  case pattern(String)

  /// Parses the key argument of `status` while the command line is parsed.
  static func argument(_ text: String) -> KeySelector {
    if text.utf8.contains(UInt8(ascii: "*")) { return .pattern(text) }
    if let key = NamespacedKey(parsing: text) { return .one(key) }
    OptionContext.reject(
      UsageError(
        argument: "KEY", value: text,
        allowed: "<namespace>/<key>, or a pattern such as '<namespace>/*'"))
    return .all
  }

  func contains(_ key: NamespacedKey) -> Bool {
    switch self {
    case .all: true
    case .one(let selected): key == selected
    case .pattern(let pattern): Self.matches(Array(key.description.utf8), Array(pattern.utf8))
    }
  }

  /// Backtracks only to the last `*`, so that no pattern takes exponential time.
  private static func matches(_ text: [UInt8], _ pattern: [UInt8]) -> Bool {
    var textIndex = 0
    var patternIndex = 0
    var star: (patternIndex: Int, textIndex: Int)?
    while textIndex < text.count {
      if patternIndex < pattern.count, pattern[patternIndex] == UInt8(ascii: "*") {
        star = (patternIndex, textIndex)
        patternIndex += 1
      } else if patternIndex < pattern.count, pattern[patternIndex] == text[textIndex] {
        patternIndex += 1
        textIndex += 1
      } else if let lastStar = star {
        star = (lastStar.patternIndex, lastStar.textIndex + 1)
        patternIndex = lastStar.patternIndex + 1
        textIndex = lastStar.textIndex + 1
      } else {
        return false
      }
    }
    return pattern[patternIndex...].allSatisfy { $0 == UInt8(ascii: "*") }
  }
}
