import FoundationEssentials
import JSON

/// An amount in the currency of the price table, as a whole number of billionths.
package struct Money: Sendable, Hashable, Comparable, CustomStringConvertible {
  package static let zero = Money(billionths: 0)
  /// The largest price or budget: one million, which every budget store counts exactly.
  static let maximum = Money(billionths: Tokens.maximum)
  /// Describes what `init(parsing:)` accepts, for error messages.
  static let allowed = "a number from 0 to 1000000 with at most 9 decimal places"

  private static let decimalPlaces = 9
  private static let unit = 1_000_000_000

  /// Not negative.
  package let billionths: Int

  init(billionths: Int) { self.billionths = max(0, billionths) }

  /// Parses a decimal number such as `2.50` or `1e-05`. Fails instead of rounding.
  init?(parsing text: String) {
    let parts = text.lowercased().split(separator: "e", omittingEmptySubsequences: false)
    let number = parts[0].split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count <= 2, number.count <= 2,
      number.allSatisfy({ !$0.isEmpty && $0.allSatisfy(\.isNumber) }),
      var value = Int(number.joined()), let exponent = parts.count == 2 ? Int8(parts[1]) : 0
    else { return nil }
    let shift = Self.decimalPlaces + Int(exponent) - (number.count == 2 ? number[1].count : 0)
    for _ in 0..<abs(shift) {
      guard shift > 0 ? value <= Self.maximum.billionths : value.isMultiple(of: 10) else {
        return nil
      }
      value = shift > 0 ? value * 10 : value / 10
    }
    guard value <= Self.maximum.billionths else { return nil }
    billionths = value
  }

  /// Rounds to a billionth. Fails for an amount that is negative or above ``maximum``.
  init?(rounding amount: Double) {
    guard (0...Self.maximum.approximation).contains(amount) else { return nil }
    billionths = Int((amount * Double(Self.unit)).rounded())
  }

  /// The exact decimal number, without trailing zeros.
  package var description: String {
    let (whole, fraction) = billionths.quotientAndRemainder(dividingBy: Self.unit)
    guard fraction > 0 else { return String(whole) }
    var digits = String(Self.unit + fraction).dropFirst()
    while digits.last == "0" { digits.removeLast() }
    return "\(whole).\(digits)"
  }

  /// The nearest floating-point number, for metrics.
  package var approximation: Double { Double(billionths) / Double(Self.unit) }

  package static func < (left: Money, right: Money) -> Bool { left.billionths < right.billionths }

  /// Saturates instead of overflowing.
  package static func + (left: Money, right: Money) -> Money {
    Money(billionths: left.billionths + min(right.billionths, .max - left.billionths))
  }

  /// Stops at zero.
  static func - (left: Money, right: Money) -> Money {
    Money(billionths: left.billionths - right.billionths)
  }
}

extension JSONWriter {
  mutating func field(_ name: String, _ amount: Money) {
    key(name)
    raw(amount.description.utf8)
  }
}

extension Money: Decodable {
  /// Decodes a JSON number exactly, which a `Double` would not.
  package init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    guard let money = Money(parsing: try container.decode(Decimal.self).description) else {
      throw DecodingError.dataCorruptedError(in: container, debugDescription: Self.allowed)
    }
    self = money
  }
}
