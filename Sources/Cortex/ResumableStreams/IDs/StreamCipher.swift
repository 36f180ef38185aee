import Crypto

/// What is done with a stream's secret: texts of ids, the stream's name in stores, the mark of its
/// owner, and the sealing of entries.
///
/// Every use has a key of its own, derived with HKDF-SHA256 from the stream's. Entries are sealed
/// with AES-256-GCM; the nonce is the event's number, which occurs once under a key since a stream
/// has one writer that counts. Stream, number and owner are authenticated with it, so an entry that
/// was changed, moved to another place or taken from elsewhere does not open.
struct StreamCipher: Sendable {
  /// What the stream is called in stores: nobody can tell the ids from it.
  let name: StreamName
  private let identifier: [UInt8]
  private let entryKey: SymmetricKey
  private let ownerKey: SymmetricKey
  private let checkKey: SymmetricKey
  /// The part that all ids of the stream share.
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
    checkKey = key(for: "ids")
    idPrefix = ([EventID.version] + secret.identifier + secret.key).base64URL
    let name = HMAC<SHA256>.authenticationCode(
      for: secret.identifier, using: key(for: "name"))
    self.name = StreamName(text: Array(name.prefix(18)).base64URL)
  }

  /// The text of the id of an event.
  func id(_ number: UInt32) -> String {
    idPrefix + (number.bigEndianBytes + check(of: number)).base64URL
  }

  func check(of number: UInt32) -> [UInt8] {
    Array(
      HMAC<SHA256>.authenticationCode(for: number.bigEndianBytes, using: checkKey).prefix(8))
  }

  /// Tells owners apart without naming them: nothing can be made of it without an id.
  func ownerTag(of owner: String) -> OwnerTag {
    OwnerTag(
      bytes: Array(
        HMAC<SHA256>.authenticationCode(for: Array(owner.utf8), using: ownerKey).prefix(16)))
  }

  // MARK: Entries

  /// Bytes of a sealed entry beyond those of its payload.
  static let overhead = 1 + 16
  private static let nonceLength = 12

  /// - Returns: nil if the library refuses, which it has no reason for.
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
    // The nonce in front is known from the number.
    return SealedEntry(number: number, bytes: Array(Array(combined)[Self.nonceLength...]))
  }

  /// - Returns: nil for an entry that was not sealed so for this place.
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
