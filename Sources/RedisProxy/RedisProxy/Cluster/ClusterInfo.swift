import NIOCore
import Redis
import RedisUpstream

/// Edits the reply to `INFO`, so that it does not contradict the proxy's other replies.
enum ClusterInfo {
  /// Returns the first node's reply, with the keys of all shards or else without a count of keys.
  static func merge(_ replies: [RESPValue], coversAllShards: Bool) -> RESPValue {
    guard let text = replies[0].string else { return replies[0] }
    var sections = text.split(separator: "\r\n\r\n").map { $0.hasSuffix("\r\n") ? $0 : $0 + "\r\n" }
    sections.removeAll { $0.hasPrefix("# Keyspace") || $0.hasPrefix("# Keysizes") }
    if coversAllShards { sections.append("# Keyspace\r\n" + databases(replies).joined()) }
    // Some clients read the mode, and would then try to connect past the proxy.
    let edited = sections.joined(separator: "\r\n")
      .replacing("_mode:cluster", with: "_mode:standalone")
      .replacing("cluster_enabled:1", with: "cluster_enabled:0")
    return .verbatim(.text, ByteBuffer(string: edited))
  }

  /// Adds up lines such as `db0:keys=8,expires=2,avg_ttl=900`.
  private static func databases(_ replies: [RESPValue]) -> [String] {
    let fields = replies.flatMap(ServerStatus.fields).filter { $0.value.hasPrefix("keys=") }
    return Dictionary(grouping: fields, by: \.key).sorted { $0.key < $1.key }.map { name, shards in
      let records = shards.flatMap { ClientRecord.parse($0.value.replacing(",", with: " ")) }
      func values(_ field: String) -> [Int] { records.map { Int($0.fields[field] ?? "") ?? 0 } }
      var totals: ClientRecord.Fields = [:]
      for field in records[0].fields.keys { totals[field] = String(values(field).reduce(0, &+)) }
      let lifetime = zip(values("avg_ttl"), values("expires")).map(&*).reduce(0, &+)
      totals["avg_ttl"] = String(lifetime / max(1, values("expires").reduce(0, &+)))
      let line = records[0].replacing(totals).line.dropLast()
      return "\(name):\(line.replacing(" ", with: ","))\r\n"
    }
  }
}
