import Crypto

/// Encrypts the buffered events (entries) of one streamed response. It also derives the stream's
/// event IDs, its name in the buffer, and the keyed hash (tag) of the user who owns it.
///
/// Each purpose has its own key, derived with HKDF-SHA256. Entries use AES-256-GCM. The nonce is
/// the event number, which is unique because a stream has one writer. The stream, number and owner
/// are authenticated, so a modified or moved entry fails to decrypt.
struct StreamCipher: Sendable {
  /// The stream's name in stores. Event IDs cannot be derived from it.
  let name: StreamName
  private let identifier: [UInt8]
  private let entryKey: SymmetricKey
  private let ownerKey: SymmetricKey
  private let checksumKey: SymmetricKey
  /// The prefix shared by all IDs of the stream.
  private let idPrefix: String

  init(_ secret: StreamSecret) {
    let root = SymmetricKey(data: secret.key)
    func key(for use: String) -> SymmetricKey {
      HKDF<SHA256>.deriveKey(
        inputKeyMaterial: root, salt: secret.identifier,
        info: Array("resumable stream, version 1: \(use)".utf8), outputByteCount: 32)
    }
    identifier = secret.identifier
    entryKey = key(for: "entries")
    ownerKey = key(for: "owner")
    checksumKey = key(for: "ids")
    idPrefix = ([EventID.version] + secret.identifier + secret.key).base64URL
    let name = HMAC<SHA256>.authenticationCode(
      for: secret.identifier, using: key(for: "name"))
    self.name = StreamName(text: Array(name.prefix(18)).base64URL)
  }

  /// Returns the encoded ID of an event.
  func id(_ number: UInt32) -> String {
    idPrefix + (number.bigEndianBytes + checksum(of: number)).base64URL
  }

  func checksum(of number: UInt32) -> [UInt8] {
    Array(
      HMAC<SHA256>.authenticationCode(for: number.bigEndianBytes, using: checksumKey).prefix(8))
  }

  /// Returns a tag that identifies `owner` only to a holder of the stream's secret.
  func ownerTag(of owner: String) -> OwnerTag {
    OwnerTag(
      bytes: Array(
        HMAC<SHA256>.authenticationCode(for: Array(owner.utf8), using: ownerKey).prefix(16)))
  }

  // MARK: Entries

  /// The bytes added to a payload: the entry kind and the GCM tag.
  static let overhead = 1 + 16
  private static let nonceLength = 12

  /// Encrypts an entry. Returns nil only if swift-crypto fails, which is not expected.
  func seal(
    _ kind: EntryKind, _ payload: some Collection<UInt8>, number: UInt32, owner: OwnerTag
  ) -> SealedEntry? {
    var plain: [UInt8] = []
    plain.reserveCapacity(payload.count + 1)
    plain.append(kind.rawValue)
    plain.append(contentsOf: payload)
    guard let nonce = try? AES.GCM.Nonce(data: nonce(number)),
      let box = try? AES.GCM.seal(
        plain, using: entryKey, nonce: nonce, authenticating: associatedData(number, owner)),
      let combined = box.combined
    else { return nil }
    // Drop the leading nonce: it is derived from the number.
    return SealedEntry(number: number, bytes: Array(Array(combined)[Self.nonceLength...]))
  }

  /// Decrypts an entry. Returns nil if authentication fails.
  func open(_ entry: SealedEntry, owner: OwnerTag) -> (kind: EntryKind, payload: [UInt8])? {
    guard entry.bytes.count >= Self.overhead,
      let box = try? AES.GCM.SealedBox(combined: nonce(entry.number) + entry.bytes),
      let plain = try? AES.GCM.open(
        box, using: entryKey, authenticating: associatedData(entry.number, owner))
    else { return nil }
    let bytes = Array(plain)
    guard let kind = EntryKind(rawValue: bytes[0]) else { return nil }
    return (kind, Array(bytes[1...]))
  }

  private func nonce(_ number: UInt32) -> [UInt8] {
    [UInt8](repeating: 0, count: Self.nonceLength - 4) + number.bigEndianBytes
  }

  private func associatedData(_ number: UInt32, _ owner: OwnerTag) -> [UInt8] {
    [EventID.version] + identifier + number.bigEndianBytes + owner.bytes
  }
}
