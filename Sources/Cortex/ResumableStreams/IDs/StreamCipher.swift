import Crypto
import FoundationEssentials

/// Encrypts the events (entries) of one streamed response for Redis. It also derives the stream's
/// name in the buffer, and the keyed hash (tag) of the user who owns it.
///
/// Each purpose has its own key, derived with HKDF-SHA256. Entries use AES-256-GCM. The nonce is
/// the event number, which is unique because a stream has one writer. The stream, number and owner
/// are authenticated, so a modified or moved entry fails to decrypt.
package struct StreamCipher: Sendable {
  /// The bytes added to a payload: the entry kind and the GCM tag.
  static let overhead = 1 + 16
  private static let nonceLength = 12
  private static let entryFormat: UInt8 = 1

  /// The stream's name in stores. Event IDs cannot be derived from it.
  let name: StreamName
  /// Identifies the owner only to a holder of the stream's secret.
  let owner: OwnerTag
  private let identifier: [UInt8]
  private let entryKey: SymmetricKey

  init(_ secret: StreamSecret, owner: String) {
    identifier = secret.identifier
    let root = Self.rootKey(secret)
    entryKey = Self.key(for: "entries", root)
    name = StreamName(text: Self.hash(identifier, for: "name", root, length: 18).base64URL)
    self.owner = OwnerTag(bytes: Self.hash(Array(owner.utf8), for: "owner", root, length: 16))
  }

  private static func rootKey(_ secret: StreamSecret) -> HashedAuthenticationCode<SHA256> {
    HKDF.extract(inputKeyMaterial: SymmetricKey(data: secret.key), salt: secret.identifier)
  }

  private static func key(for use: String, _ root: HashedAuthenticationCode<SHA256>) -> SymmetricKey
  {
    HKDF<SHA256>.expand(
      pseudoRandomKey: root, info: Array("resumable stream, version 1: \(use)".utf8),
      outputByteCount: 32)
  }

  private static func hash(
    _ bytes: [UInt8], for use: String, _ root: HashedAuthenticationCode<SHA256>, length: Int
  ) -> [UInt8] {
    HMAC<SHA256>.authenticationCode(for: bytes, using: key(for: use, root))
      .withUnsafeBytes { Array($0.prefix(length)) }
  }

  /// Encrypts an entry. Returns nil only if swift-crypto fails, which is not expected.
  func seal(_ entry: Entry) -> [UInt8]? {
    guard let nonce = try? AES.GCM.Nonce(data: nonce(entry.number)),
      let box = try? AES.GCM.seal(
        [entry.kind.rawValue] + entry.payload, using: entryKey, nonce: nonce,
        authenticating: associatedData(entry.number))
    else { return nil }
    // Drop the leading nonce: it is derived from the number.
    return box.combined?.withUnsafeBytes { Array($0.dropFirst(Self.nonceLength)) }
  }

  /// Decrypts an entry. Returns nil if authentication fails.
  func open(_ sealed: [UInt8], number: UInt32) -> Entry? {
    guard sealed.count >= Self.overhead,
      let box = try? AES.GCM.SealedBox(combined: nonce(number) + sealed),
      let plain = try? AES.GCM.open(box, using: entryKey, authenticating: associatedData(number))
    else { return nil }
    let bytes = Array(plain)
    guard let kind = Entry.Kind(rawValue: bytes[0]) else { return nil }
    return Entry(number: number, kind: kind, payload: Array(bytes[1...]))
  }

  private func nonce(_ number: UInt32) -> [UInt8] {
    [UInt8](repeating: 0, count: Self.nonceLength - 4) + number.bigEndianBytes
  }

  private func associatedData(_ number: UInt32) -> [UInt8] {
    [Self.entryFormat] + identifier + number.bigEndianBytes + owner.bytes
  }
}

extension UInt32 {
  fileprivate var bigEndianBytes: [UInt8] { withUnsafeBytes(of: bigEndian) { Array($0) } }
}
