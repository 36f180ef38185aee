import Core
import Crypto

/// Creates the IDs in `/devtools/browser/ID` and `/devtools/page/ID` URLs, and verifies them by
/// HMAC without storing them. A client cannot reach a browser session with a forged ID.
///
/// An ID is 24 hexadecimal digits followed by 32 digits of signature.
struct SessionIDSigner: Sendable {
  enum Kind: String, Sendable, CaseIterable {
    /// A browser whose session starts on the first connection.
    case browser
    /// A page whose session starts on the first connection.
    case page
  }

  private let key = SymmetricKey(size: .bits256)

  func new(_ kind: Kind) -> String {
    let name = (0..<12).map { _ in UInt8.random(in: .min ... .max) }.hexString
    return name + signature(name, kind)
  }

  /// Returns the browser ID that always belongs to this name and owner.
  func browser(named name: String, owner: SessionOwner) -> String {
    let prefix = String(sign("session \(owner.digest) \(name)").prefix(24))
    return prefix + signature(prefix, .browser)
  }

  /// Returns the kind of an ID, or nil if this signer did not create it.
  func kind(of id: String) -> Kind? {
    guard id.utf8.count == 32 + 24 else { return nil }
    let name = String(id.prefix(24))
    return Kind.allCases.first { kind in
      let expected = name + signature(name, kind)
      return expected.utf8.equalsInConstantTime(id.utf8)
    }
  }

  private func signature(_ name: String, _ kind: Kind) -> String {
    sign("\(kind.rawValue) \(name)")
  }

  private func sign(_ text: String) -> String {
    let code = HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: key)
    return Array(code).prefix(16).hexString
  }
}

/// Identifies the token that started a session. Only requests with that token reach the session.
struct SessionOwner: Sendable, Hashable {
  /// The token's SHA-256 in hexadecimal; empty on a server without tokens.
  let digest: String

  init(token: String?) {
    digest = token.map { SHA256.hash(data: Array($0.utf8)).hexString } ?? ""
  }
}
