import FoundationEssentials

/// The token of an `Authorization` header.
struct Credentials: Hashable {
  let token: String
  /// Whether the scheme is Basic, which browsers remember and send on their own.
  let isBasic: Bool

  /// Reads `Bearer` (RFC 6750) or `Basic` (RFC 7617) credentials; returns nil for anything else.
  ///
  /// With Basic, the token is the password, or the user name if the password is empty.
  init?(_ authorization: String) {
    let parts = authorization.split(separator: " ", maxSplits: 1)
    guard parts.count == 2 else { return nil }
    let value = String(parts[1].drop { $0 == " " })
    if "bearer".equalsIgnoringCase(parts[0]) {
      token = value
      isBasic = false
      return
    }
    guard "basic".equalsIgnoringCase(parts[0]), let data = Data(base64Encoded: value) else {
      return nil
    }
    let bytes = [UInt8](data)
    guard let colon = bytes.firstIndex(of: UInt8(ascii: ":")) else { return nil }
    let password = bytes[(colon + 1)...]
    token = String(decoding: password.isEmpty ? bytes[..<colon] : password, as: UTF8.self)
    isBasic = true
  }
}
