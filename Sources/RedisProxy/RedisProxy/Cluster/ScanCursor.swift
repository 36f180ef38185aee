import NIOCore
import Redis
import RedisCommands
import RedisTopology

/// The position of a `SCAN` that goes through the shards of a cluster one after the other.
///
/// A node's cursor means nothing to another node. So the scan starts again after a failover or a
/// change of the slots, and repeats keys instead of missing them.
enum ScanCursor {
  /// The number that the client sees is the node's cursor times this, plus a tag. Each shard has an
  /// equal range of tags, within which the map's fingerprint chooses one.
  private static let tags: UInt64 = 1 << 12
  /// Some clients keep the cursor in a double. This allows for 134 million keys in one slot.
  private static let limit: UInt64 = 1 << 53

  static func plan(_ command: ClusterCommand, map: SlotMap) -> ClusterPlan {
    guard let text = command.arguments[1] else { return .forward }
    guard let number = UInt64(text) else { return .refuse(error: "ERR invalid cursor") }
    let slots = map.firstSlots
    let range = max(1, tags / UInt64(max(1, slots.count)))
    let fingerprint = map.fingerprint % range
    let isValid = number % tags % range == fingerprint && number % tags / range < slots.count
    let shard = isValid ? number % tags / range : 0
    let words =
      [ByteBuffer(string: String(isValid ? number / tags : 0))] + command.arguments.words[2...]
    let part = ClusterPlan.Part(slot: slots[Int(shard)], bytes: command.encoded(with: words))
    return .split([part]) { replies in
      guard let fields = replies[0].array, fields.count == 2 else { return replies[0] }
      guard let next = fields[0].string.flatMap({ UInt64($0) }), next < limit / tags,
        slots.count <= tags
      else { return .simpleError("ERR redis-proxy: the cluster is too large to scan") }
      let shard = next == 0 ? shard + 1 : shard
      let number = shard == slots.count ? 0 : next * tags + shard * range + fingerprint
      return [.bulkString(ByteBuffer(string: String(number))), fields[1]]
    }
  }
}
