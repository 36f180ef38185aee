/// An IP address range in CIDR notation, such as `10.0.0.0/8` or `fd00::/8`.
package struct AddressRange: Hashable, Sendable, CustomStringConvertible {
  package let start: IPAddress
  /// The prefix length in bits.
  package let prefixLength: Int

  /// Parses CIDR notation or a single address.
  package init?(_ text: some StringProtocol) {
    let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
    guard let first = parts.first, let start = IPAddress(first) else { return nil }
    var bits = start.bytes.count * 8
    if parts.count == 2 {
      guard let number = Int(parts[1]), (0...bits).contains(number) else { return nil }
      bits = number
    }
    self.start = start
    self.prefixLength = bits
  }

  /// Creates a range that contains one address.
  package init(_ address: IPAddress) {
    start = address
    prefixLength = address.bytes.count * 8
  }

  /// Returns whether the address is in the range. An address of the other IP version never is.
  package func contains(_ address: IPAddress) -> Bool {
    guard address.bytes.count == start.bytes.count else { return false }
    let whole = prefixLength / 8
    guard address.bytes[..<whole] == start.bytes[..<whole] else { return false }
    guard prefixLength % 8 > 0 else { return true }
    let mask = UInt8(truncatingIfNeeded: 0xff00 >> (prefixLength % 8))
    return address.bytes[whole] & mask == start.bytes[whole] & mask
  }

  package var description: String { "\(start)/\(prefixLength)" }
}
