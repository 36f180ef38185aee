import Core
import Redis
import RedisCommands
package import RedisUpstream

/// One node's view of which nodes serve each slot of a cluster.
package struct SlotMap {
  package struct Shard: Equatable {
    package let primary: NodeAddress
    var replicas: [NodeAddress] = []
  }

  package private(set) var shards: [Shard] = []
  /// The nodes that have slots or are not known to have failed.
  private(set) var members: Set<NodeAddress> = []
  /// The highest configuration epoch. Every failover raises it.
  package private(set) var epoch = 0
  /// The index in `shards` for each slot. It is narrow, so that the table stays in the CPU's cache.
  private var owners = [UInt16?](repeating: nil, count: HashSlot.count)

  init() {}

  /// Skips the entries that are malformed.
  ///
  /// - Parameters:
  ///   - slots: The reply to `CLUSTER SLOTS`.
  ///   - nodes: The reply to `CLUSTER NODES`, which also has the nodes without slots.
  init(slots: RESPValue, nodes: String, from sender: NodeAddress) {
    for range in (slots.array ?? []).compactMap(\.array) where range.count >= 3 {
      guard let first = range[0].integer, let last = range[1].integer,
        0 <= first, first <= last, last < HashSlot.count,
        let primary = Self.address(range[2], sender)
      else { continue }
      let index = indexOfShard(primary)
      shards[index].replicas = range.dropFirst(3).compactMap { Self.address($0, sender) }
      members.formUnion([primary] + shards[index].replicas)
      for slot in first...last { owners[Int(slot)] = UInt16(exactly: index) }
    }
    for line in nodes.split(whereSeparator: \.isNewline) { addMember(line, sender) }
  }

  /// The lowest slot of each shard, in ascending order.
  package var firstSlots: [Int] {
    var seen: Set<UInt16> = []
    return rangeStarts.filter { slot in owners[slot].map { seen.insert($0).inserted } ?? false }
  }

  /// A hash of the primaries and their slots, which is the same in every proxy.
  package var fingerprint: UInt64 {
    let ranges = rangeStarts.map { "\($0) \(shard(of: $0)?.primary.description ?? "")" }
    return FNV1a.hash64(ranges.joined(separator: " ").utf8)
  }

  package func shard(of slot: Int) -> Shard? { shardIndex(of: slot).map { shards[$0] } }

  package func shardIndex(of slot: Int) -> Int? { owners[slot].map(Int.init) }

  /// Applies a `MOVED` reply.
  mutating func move(_ slot: Int, to primary: NodeAddress) {
    owners[slot] = UInt16(exactly: indexOfShard(primary))
  }

  private var rangeStarts: [Int] {
    owners.indices.filter { $0 == 0 || owners[$0] != owners[$0 - 1] }
  }

  private mutating func indexOfShard(_ primary: NodeAddress) -> Int {
    if let index = shards.firstIndex(where: { $0.primary == primary }) { return index }
    shards.append(Shard(primary: primary))
    return shards.count - 1
  }

  private static func address(_ node: RESPValue, _ sender: NodeAddress) -> NodeAddress? {
    guard let fields = node.array, fields.count >= 2 else { return nil }
    return NodeAddress(
      host: fields[0].string ?? "", port: fields[1].integer.map { Int($0) }, namedBy: sender)
  }

  /// Reads `id ip:port@bus-port[,hostname] flags primary ping pong epoch …`.
  private mutating func addMember(_ line: Substring, _ sender: NodeAddress) {
    let fields = line.split(separator: " ")
    guard fields.count > 6 else { return }
    epoch = max(epoch, Int(fields[6]) ?? 0)
    guard !fields[2].split(separator: ",").contains("fail"),
      let node = NodeAddress(fields[1].prefix { $0 != "@" }, namedBy: sender)
    else { return }
    members.insert(node)
    let names = fields[1].split(separator: ",", omittingEmptySubsequences: false)
    if names.count > 1, !names[1].isEmpty {
      members.insert(NodeAddress(host: String(names[1]), port: node.port))
    }
  }
}
