/// Numbers as people read them.
enum Wording {
  /// Two units at most: `2 h 5 min`.
  static func time(_ seconds: Int) -> String {
    let seconds = max(seconds, 0)
    switch seconds {
    case ..<60: return "\(seconds) s"
    case ..<600: return join(seconds / 60, "min", seconds % 60, "s")
    case ..<3600: return "\(seconds / 60) min"
    case ..<86_400: return join(seconds / 3600, "h", seconds / 60 % 60, "min")
    default: return join(seconds / 86_400, "d", seconds / 3600 % 24, "h")
    }
  }

  private static func join(_ first: Int, _ unit: String, _ second: Int, _ other: String) -> String {
    second == 0 ? "\(first) \(unit)" : "\(first) \(unit) \(second) \(other)"
  }

  /// With commas between thousands.
  static func count(_ number: Int) -> String {
    var text = ""
    for (place, digit) in String(number).reversed().enumerated() {
      if place > 0, place % 3 == 0, digit != "-" { text.append(",") }
      text.append(digit)
    }
    return String(text.reversed())
  }

  static func count(_ number: Int, _ one: String, _ many: String) -> String {
    "\(count(number)) \(number == 1 ? one : many)"
  }
}
