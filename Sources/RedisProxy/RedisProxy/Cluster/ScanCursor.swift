import NIOCore
import Redis
import RedisCommands
import RedisTopology

/// The position of a `SCAN` that goes through the shards of a cluster one after the other.
///
/// A node's cursor means nothing to another node. So the scan starts again after a failover or a
/// change of the slots, and repeats keys instead of missing them.
struct ScanCursor {
  /// The shard and the fingerprint each take this many values of the number that the client sees.
  private static let base: UInt64 = 1024

  private var nodeCursor: UInt64 = 0
  private var shard = 0
  private let fingerprint: UInt64

  static func plan(_ command: ClusterCommand, map: SlotMap) -> ClusterPlan {
    guard let text = command.arguments[1] else { return .forward }
    guard let number = UInt64(text) else { return .refuse(error: "ERR invalid cursor") }
    let slots = map.firstSlots
    var cursor = ScanCursor(fingerprint: map.fingerprint % base)
    if number % base == cursor.fingerprint, number / base % base < slots.count {
      cursor.shard = Int(number / base % base)
      cursor.nodeCursor = number / base / base
    }
    let words = [ByteBuffer(string: String(cursor.nodeCursor))] + command.arguments.words[2...]
    let part = ClusterPlan.Part(slot: slots[cursor.shard], bytes: command.encoded(with: words))
    return .split([part]) { [cursor] in cursor.translate($0[0], shardCount: slots.count) }
  }

  private func translate(_ reply: RESPValue, shardCount: Int) -> RESPValue {
    guard let fields = reply.array, fields.count == 2 else { return reply }
    guard let next = fields[0].string.flatMap({ UInt64($0) }), next < .max / Self.base / Self.base,
      shardCount <= Self.base
    else { return .simpleError("ERR redis-proxy: the cluster is too large to scan") }
    let shard = next == 0 ? shard + 1 : shard
    let number = (next * Self.base + UInt64(shard)) * Self.base + fingerprint
    return [.bulkString(ByteBuffer(string: shard == shardCount ? "0" : String(number))), fields[1]]
  }
}
