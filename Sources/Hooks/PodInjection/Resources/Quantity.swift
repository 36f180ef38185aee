/// Converts Kubernetes resource quantities, such as `250m` and `32Mi`.
///
/// See https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/.
package enum Quantity {
  private static let decimalFactors: [Substring: Double] = [
    "n": 1e-9, "u": 1e-6, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
  ]
  private static let binarySuffixes: [Substring] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]

  /// Returns the value of a quantity, or 0 if it is negative or malformed.
  package static func value(_ text: String) -> Double {
    let number = text.prefix { !$0.isLetter }
    let suffix = text[number.endIndex...]
    let factor =
      binarySuffixes.firstIndex(of: suffix).map { Double(1 << (10 * $0)) } ?? decimalFactors[suffix]
    // Any other suffix is an exponent.
    let value = factor.map { (Double(number) ?? 0) * $0 } ?? Double(text) ?? 0
    return value > 0 ? min(value, 1e15) : 0
  }

  /// Returns a quantity in the smallest unit of its resource: millicores for CPU, otherwise bytes
  /// or pieces.
  static func amount(_ text: String, of resource: String) -> Double {
    (value(text) * (resource == "cpu" ? 1000 : 1)).rounded()
  }

  /// The inverse of ``amount(_:of:)``.
  static func text(_ amount: Double, of resource: String) -> String {
    let amount = Int(min(amount, 1e18))
    if resource == "cpu" { return amount.isMultiple(of: 1000) ? "\(amount / 1000)" : "\(amount)m" }
    let power = amount == 0 ? 0 : amount.trailingZeroBitCount / 10
    return "\(amount >> (10 * power))\(binarySuffixes[power])"
  }
}
