import Agent
import Core
import Crypto

/// Encrypts an agent's cached values with AES-GCM. Both the key and the storage name derive from a
/// secret, without which a value can be neither read nor identified.
struct EncryptedAgentStore: AgentStore {
  let maximumValueBytes = 8 << 20
  let blobs: any BlobStore
  /// Neither agent finds what the other has stored.
  let kind: AgentKind

  func read(_ secret: String) async -> [UInt8]? {
    guard let sealed = await blobs.read(name(secret)),
      let box = try? AES.GCM.SealedBox(combined: sealed),
      let plain = try? AES.GCM.open(box, using: key(secret))
    else { return nil }
    return Array(plain)
  }

  func write(_ value: [UInt8], under secret: String, for time: Duration) async {
    guard value.count <= maximumValueBytes,
      let box = try? AES.GCM.seal(value, using: key(secret)).combined
    else { return }
    await blobs.write(Array(box), under: name(secret), for: time)
  }

  private func key(_ secret: String) -> SymmetricKey { derive(secret, "value") }

  private func name(_ secret: String) -> String {
    derive(secret, "name").withUnsafeBytes { $0.prefix(16).hexString }
  }

  private func derive(_ secret: String, _ purpose: String) -> SymmetricKey {
    HKDF<SHA256>.deriveKey(
      inputKeyMaterial: SymmetricKey(data: Array(secret.utf8)),
      info: Array("cortex-api \(kind.rawValue), version 1: \(purpose)".utf8), outputByteCount: 32)
  }
}
