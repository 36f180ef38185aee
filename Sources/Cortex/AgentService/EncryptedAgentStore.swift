import Agent
import Core
import Crypto

/// Encrypts an agent's cached values with AES-GCM. Both the key and the storage name derive from a
/// secret, without which a value can be neither read nor identified.
struct EncryptedAgentStore: AgentStore {
  let maximumValueBytes = 8 << 20
  let blobs: any BlobStore

  func read(_ secret: String) async -> [UInt8]? {
    guard let sealed = await blobs.read(Self.name(secret)),
      let box = try? AES.GCM.SealedBox(combined: sealed),
      let plain = try? AES.GCM.open(box, using: Self.key(secret))
    else { return nil }
    return Array(plain)
  }

  func write(_ value: [UInt8], under secret: String, for time: Duration) async {
    guard value.count <= maximumValueBytes,
      let box = try? AES.GCM.seal(value, using: Self.key(secret)).combined
    else { return }
    await blobs.write(Array(box), under: Self.name(secret), for: time)
  }

  private static func key(_ secret: String) -> SymmetricKey { derive(secret, "value") }

  private static func name(_ secret: String) -> String {
    derive(secret, "name").withUnsafeBytes { $0.prefix(16).hexString }
  }

  private static func derive(_ secret: String, _ purpose: String) -> SymmetricKey {
    HKDF<SHA256>.deriveKey(
      inputKeyMaterial: SymmetricKey(data: Array(secret.utf8)),
      info: Array("cortex-api agent, version 1: \(purpose)".utf8), outputByteCount: 32)
  }
}
