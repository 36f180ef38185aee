import Glibc

extension Duration {
  /// Rounded up.
  var inMicroseconds: Int {
    let (seconds, attoseconds) = components
    return Int(seconds * 1_000_000 + (attoseconds + 999_999_999_999) / 1_000_000_000_000)
  }

  /// A duration whose every order of magnitude is equally likely.
  static func random(seconds range: ClosedRange<Double>) -> Duration {
    let exponent = Double.random(in: log(range.lowerBound)...log(range.upperBound))
    return .microseconds(Int(exp(exponent) * 1e6))
  }
}

extension Bool {
  static func random(probability: Double) -> Bool { Double.random(in: 0..<1) < probability }
}

/// Returns one of the values at random.
func oneOf<Value>(_ values: Value...) -> Value { values[.random(in: values.indices)] }
