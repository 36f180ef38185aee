import Accounting
import Core
import FoundationEssentials
package import JSON
import NIOCore
package import Redis
import Synchronization

/// A best-effort cache for the encrypted data of agents, such as tool results, under opaque names.
package protocol BlobStore: Sendable {
  func read(_ name: String) async -> [UInt8]?
  func write(_ value: [UInt8], under name: String, for time: Duration) async
}

/// Stores values in Redis, for all replicas. It evicts the oldest itself, so that they do not
/// displace budgets and spend. While Redis is unavailable, every read is a miss.
package struct RedisBlobStore: BlobStore {
  private static let timeout = Duration.seconds(1)
  /// A value is evicted once this many bytes have been written after it.
  private static let limit = 32 << 20

  /// KEYS: the value, and a sorted set of all values scored by the cumulative bytes written. ARGV:
  /// the value, and its TTL in milliseconds.
  private static let writeScript = RedisScript(
    name: "keep",
    source: """
      local writtenBefore = redis.call('ZRANGE', KEYS[2], -1, -1, 'WITHSCORES')[2] or 0
      -- 256 bytes approximates Redis's overhead per key.
      local written = writtenBefore + #ARGV[1] + 256
      redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
      redis.call('ZADD', KEYS[2], written, KEYS[1])
      for _, oldKey in ipairs(redis.call('ZRANGEBYSCORE', KEYS[2], 0, written - \(limit))) do
        redis.call('DEL', oldKey)
        redis.call('ZREM', KEYS[2], oldKey)
      end
      if redis.call('PTTL', KEYS[2]) < tonumber(ARGV[2]) then
        redis.call('PEXPIRE', KEYS[2], ARGV[2])
      end
      """)

  private let client: RedisClient

  package init(client: RedisClient) { self.client = client }

  package func read(_ name: String) async -> [UInt8]? {
    let reply = try? await client.send(RESPCommand("GET", "\(key(name))"), timeout: Self.timeout)
    guard case .bulkString(let bytes)? = reply else { return nil }
    return Array(bytes.readableBytesView)
  }

  package func write(_ value: [UInt8], under name: String, for time: Duration) async {
    let milliseconds = max(1, Int(time / .milliseconds(1)))
    _ = try? await client.evaluate(
      Self.writeScript, keys: [key(name), key("written")],
      arguments: [.bytes(ByteBuffer(bytes: value)), "\(milliseconds)"], timeout: Self.timeout)
  }

  /// One script evicts any of the values, so they share a hash tag.
  private func key(_ name: String) -> String { "cortex:{agent}:\(name)" }
}

/// Stores values in memory and evicts the oldest.
package final class MemoryBlobStore: BlobStore, SavedTable {
  private struct Entry {
    let value: [UInt8]
    /// Unix milliseconds.
    let expiry: Int

    /// The name, the expiry, and the value in Base64.
    func record(named name: String) -> [JSONValue] {
      [.string(name), .whole(expiry), .string(Data(value).base64EncodedString())]
    }
  }

  private struct Entries {
    var all: [String: Entry] = [:]
    /// Oldest first.
    var names: [String] = []
    var bytes = 0
    /// The names whose values are not saved yet. Nil unless they are saved.
    var changed: [String]?

    mutating func remove(_ name: String) {
      if let old = all.removeValue(forKey: name) { bytes -= old.value.count }
    }
  }

  private let limit: Int
  private let entries = Mutex(Entries())

  /// - Parameter limit: The total size of all values, in bytes.
  package init(limit: Int = 64 << 20) { self.limit = limit }

  package func read(_ name: String) async -> [UInt8]? {
    entries.withLock { entries in
      guard let entry = entries.all[name], entry.expiry > SystemTime().unixMilliseconds else {
        return nil
      }
      return entry.value
    }
  }

  package func write(_ value: [UInt8], under name: String, for time: Duration) async {
    keep(
      Entry(value: value, expiry: SystemTime().unixMilliseconds + Int(time.inMilliseconds)),
      as: name)
  }

  package func takeChanges(_ body: ([JSONValue]) -> Void) {
    let (names, all) = entries.withLock { (exchange(&$0.changed, with: []), $0.all) }
    for name in names ?? [] {
      if let entry = all[name] { body(entry.record(named: name)) }
    }
  }

  package func forEachRecord(_ body: ([JSONValue]) -> Void) {
    let (names, all) = entries.withLock { ($0.names, $0.all) }
    let now = SystemTime().unixMilliseconds
    for name in names {
      if let entry = all[name], entry.expiry > now { body(entry.record(named: name)) }
    }
  }

  package func restore(_ fields: [JSONNode]) -> Bool {
    guard fields.count == 3, let name = fields[0].string, let expiry = fields[1].integer,
      let text = fields[2].string, let value = Data(base64Encoded: text)
    else { return false }
    keep(Entry(value: Array(value), expiry: expiry), as: name)
    return true
  }

  private func keep(_ entry: Entry, as name: String) {
    entries.withLock { entries in
      entries.remove(name)
      entries.all[name] = entry
      entries.changed?.append(name)
      entries.names.removeAll { $0 == name }
      entries.names.append(name)
      entries.bytes += entry.value.count
      while entries.bytes > limit, !entries.names.isEmpty {
        entries.remove(entries.names.removeFirst())
      }
    }
  }
}
