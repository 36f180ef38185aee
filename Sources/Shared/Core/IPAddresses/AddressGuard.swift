/// The SSRF guard: allows public IP addresses and blocks all others.
///
/// Use it wherever untrusted input selects a destination, as in the browser and the agent's web
/// tools. Check the resolved address just before connecting, because DNS records can change.
package struct AddressGuard: Sendable {
  /// A blocked address and the reason.
  package struct BlockedAddressError: Error, Hashable, Sendable, CustomStringConvertible {
    package let address: IPAddress
    /// A description of the address range, such as `a private network`.
    package let purpose: String

    package var description: String { "\(address) is \(purpose)" }
  }

  /// Ranges that are allowed although they are not public.
  private let allowed: [AddressRange]
  private let allowsAll: Bool
  /// Ranges that are refused although they are public.
  private var additionalBlocked: [BlockedRange] = []

  /// Creates a guard that also allows the ranges in `allowed`, or everything if `allowsAll` is
  /// true.
  package init(allowsAll: Bool = false, allowed: [AddressRange] = []) {
    self.allowsAll = allowsAll
    self.allowed = allowed
  }

  /// Returns a guard that also blocks `ranges`. `purpose` describes them in errors.
  package func blocking(_ ranges: [AddressRange], as purpose: String) -> Self {
    var other = self
    other.additionalBlocked += ranges.map { BlockedRange(range: $0, purpose: purpose) }
    return other
  }

  /// Throws if the address is blocked.
  package func check(_ address: IPAddress) throws(BlockedAddressError) {
    if allowsAll || allowed.contains(where: { $0.contains(address) }) { return }
    // An IPv6 address that embeds an IPv4 address is judged by the latter.
    if let inner = address.embeddedIPv4 {
      do {
        return try check(inner)
      } catch {
        throw BlockedAddressError(address: address, purpose: error.purpose)
      }
    }
    if let blocked = (additionalBlocked + Self.specialPurpose).first(where: {
      $0.range.contains(address)
    }) {
      throw BlockedAddressError(address: address, purpose: blocked.purpose)
    }
    // Only 2000::/3 is allocated for global unicast.
    guard address.isIPv4 || address.bytes[0] >> 5 == 1 else {
      throw BlockedAddressError(address: address, purpose: "not a global unicast address")
    }
  }

  private struct BlockedRange: Sendable {
    let range: AddressRange
    let purpose: String
  }

  /// The IANA special-purpose address registries (RFC 6890 and its updates), and cloud metadata
  /// endpoints.
  private static let specialPurpose: [BlockedRange] = [
    ("0.0.0.0/8", "this host"), ("10.0.0.0/8", "a private network"),
    ("100.100.100.200/32", "a cloud metadata endpoint"),
    ("100.64.0.0/10", "a carrier-grade NAT address"),
    ("127.0.0.0/8", "this host"), ("168.63.129.16/32", "a cloud metadata endpoint"),
    ("169.254.0.0/16", "a link-local network"), ("172.16.0.0/12", "a private network"),
    ("192.0.0.0/24", "reserved for IETF protocols"), ("192.0.2.0/24", "reserved for documentation"),
    ("192.88.99.0/24", "a 6to4 relay address"), ("192.168.0.0/16", "a private network"),
    ("198.18.0.0/15", "reserved for benchmarking"),
    ("198.51.100.0/24", "reserved for documentation"),
    ("203.0.113.0/24", "reserved for documentation"), ("224.0.0.0/4", "a multicast group"),
    ("240.0.0.0/4", "reserved"),
    ("::/128", "this host"), ("::1/128", "this host"), ("64:ff9b:1::/48", "a private network"),
    ("100::/64", "a discard-only address"), ("2001::/23", "reserved for IETF protocols"),
    ("2001:db8::/32", "reserved for documentation"), ("3fff::/20", "reserved for documentation"),
    ("fc00::/7", "a private network"), ("fe80::/10", "a link-local network"),
    ("fec0::/10", "a private network"), ("ff00::/8", "a multicast group"),
  ].compactMap { text, purpose in
    AddressRange(text).map { BlockedRange(range: $0, purpose: purpose) }
  }
}

extension IPAddress {
  /// The IPv4 address inside a mapped or compatible (RFC 4291, section 2.5.5), NAT64 (RFC 6052) or
  /// 6to4 (RFC 3056) address.
  package var embeddedIPv4: IPAddress? {
    guard !isIPv4 else { return nil }
    if bytes[..<2] == [0x20, 0x02] { return IPAddress(bytes: Array(bytes[2..<6])) }
    let tail = IPAddress(bytes: Array(bytes[12...]))
    if bytes[..<12] == [0, 0x64, 0xff, 0x9b, 0, 0, 0, 0, 0, 0, 0, 0] { return tail }
    if bytes[..<12] == [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff] { return tail }
    // Not `::` and `::1`, which are addresses of their own.
    let isCompatible = bytes[..<12].allSatisfy { $0 == 0 } && bytes[12...].prefix(3) != [0, 0, 0]
    return isCompatible ? tail : nil
  }
}
