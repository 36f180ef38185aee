import Agent
import Crypto
import NIOCore
import Redis
import Synchronization

/// What an agent keeps, where others may look: nothing in it can be read or recognised without the secret
/// that it was written under.
struct EncryptedAgentStore: AgentStore {
  let largest = 8 << 20
  let blobs: any BlobStore

  func read(_ secret: String) async -> [UInt8]? {
    guard let sealed = await blobs.read(Self.name(secret)),
      let box = try? AES.GCM.SealedBox(combined: sealed),
      let plain = try? AES.GCM.open(box, using: Self.key(secret))
    else { return nil }
    return Array(plain)
  }

  func write(_ value: [UInt8], under secret: String, for time: Duration) async {
    guard value.count <= largest,
      let box = try? AES.GCM.seal(value, using: Self.key(secret)).combined
    else { return }
    await blobs.write(Array(box), under: Self.name(secret), for: time)
  }

  private static func key(_ secret: String) -> SymmetricKey { derive(secret, "value") }

  private static func name(_ secret: String) -> String {
    derive(secret, "name").withUnsafeBytes { bytes in
      bytes.prefix(16).map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }
  }

  private static func derive(_ secret: String, _ use: String) -> SymmetricKey {
    HKDF<SHA256>.deriveKey(
      inputKeyMaterial: SymmetricKey(data: Array(secret.utf8)),
      info: Array("cortex-api agent, version 1: \(use)".utf8), outputByteCount: 32)
  }
}

/// Where sealed values lie, by names that say nothing.
protocol BlobStore: Sendable {
  func read(_ name: String) async -> [UInt8]?
  func write(_ value: [UInt8], under name: String, for time: Duration) async
}

/// On Redis, for all replicas; the oldest values go when there are too many, so that they push no
/// streams and budgets out of it. Without it nothing is kept, and agents do everything anew.
struct RedisBlobStore: BlobStore {
  private static let timeout = Duration.seconds(1)
  /// In bytes: a value goes when so much has been written after it.
  private static let limit = 32 << 20

  /// KEYS: the value, and a sorted set of all values by the bytes written up to their ends. ARGV: the
  /// value, its time to live in ms.
  private static let writeScript = RedisScript(
    name: "keep",
    source: """
      local before = redis.call('ZRANGE', KEYS[2], -1, -1, 'WITHSCORES')[2] or 0
      -- With what Redis itself needs for a key.
      local written = before + #ARGV[1] + 256
      redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
      redis.call('ZADD', KEYS[2], written, KEYS[1])
      for _, old in ipairs(redis.call('ZRANGEBYSCORE', KEYS[2], 0, written - \(limit))) do
        redis.call('DEL', old)
        redis.call('ZREM', KEYS[2], old)
      end
      if redis.call('PTTL', KEYS[2]) < tonumber(ARGV[2]) then
        redis.call('PEXPIRE', KEYS[2], ARGV[2])
      end
      """)

  let client: RedisClient

  func read(_ name: String) async -> [UInt8]? {
    let reply = try? await client.send(RESPCommand("GET", "\(key(name))"), timeout: Self.timeout)
    guard case .bulkString(let bytes)? = reply else { return nil }
    return Array(bytes.readableBytesView)
  }

  func write(_ value: [UInt8], under name: String, for time: Duration) async {
    let milliseconds = max(1, Int(time / .milliseconds(1)))
    _ = try? await client.evaluate(
      Self.writeScript, keys: [key(name), key("written")],
      arguments: [.bytes(ByteBuffer(bytes: value)), "\(milliseconds)"], timeout: Self.timeout)
  }

  private func key(_ name: String) -> String { "cortex:agent:\(name)" }
}

/// In this process; the oldest values go when there are too many.
final class MemoryBlobStore: BlobStore {
  private struct Entry {
    let value: [UInt8]
    let expiry: ContinuousClock.Instant
  }

  private struct Entries {
    var all: [String: Entry] = [:]
    /// In the order in which they were written.
    var names: [String] = []
    var bytes = 0

    mutating func remove(_ name: String) {
      if let old = all.removeValue(forKey: name) { bytes -= old.value.count }
    }
  }

  private let limit: Int
  private let entries = Mutex(Entries())

  /// - Parameter limit: in bytes, all values together.
  init(limit: Int = 64 << 20) { self.limit = limit }

  func read(_ name: String) async -> [UInt8]? {
    entries.withLock { entries in
      guard let entry = entries.all[name], entry.expiry > .now else { return nil }
      return entry.value
    }
  }

  func write(_ value: [UInt8], under name: String, for time: Duration) async {
    entries.withLock { entries in
      entries.remove(name)
      entries.all[name] = Entry(value: value, expiry: .now + time)
      entries.names.removeAll { $0 == name }
      entries.names.append(name)
      entries.bytes += value.count
      while entries.bytes > limit, !entries.names.isEmpty {
        entries.remove(entries.names.removeFirst())
      }
    }
  }
}
