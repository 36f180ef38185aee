/// Parses and formats sizes with binary units.
enum ByteCount {
  /// Returns the bytes in a size such as `1024`, `64KiB`, `64Ki` or `64K`, or nil if it is invalid.
  static func parse(_ text: String) -> Int? {
    let digits = text.prefix { ("0"..."9").contains($0) }
    guard let number = Int(digits) else { return nil }
    let unit: Int
    switch text.dropFirst(digits.count) {
    case "", "B": unit = 1
    case "KiB", "Ki", "K": unit = 1 << 10
    case "MiB", "Mi", "M": unit = 1 << 20
    case "GiB", "Gi", "G": unit = 1 << 30
    case "TiB", "Ti", "T": unit = 1 << 40
    default: return nil
    }
    let (bytes, overflow) = number.multipliedReportingOverflow(by: unit)
    return overflow ? nil : bytes
  }

  /// Formats `bytes` with the largest unit that divides it.
  static func text(_ bytes: Int) -> String {
    for (name, unit) in [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)]
    where bytes > 0 && bytes.isMultiple(of: unit) {
      return "\(bytes / unit)\(name)"
    }
    return "\(bytes)"
  }
}
