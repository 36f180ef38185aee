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

  /// Takes the first occurrence of each literal part, so it never has to backtrack.
  private static func matches(_ text: [UInt8], _ pattern: [UInt8]) -> Bool {
    let parts = pattern.split(separator: UInt8(ascii: "*"), omittingEmptySubsequences: false)
    guard parts.count > 1, let last = parts.last else { return text == pattern }
    guard text.starts(with: parts[0]) else { return false }
    var rest = text.dropFirst(parts[0].count)
    for part in parts.dropFirst().dropLast() where !part.isEmpty {
      guard let range = rest.firstRange(of: part) else { return false }
      rest = rest[range.upperBound...]
    }
    return rest.suffix(last.count) == last
  }
}
