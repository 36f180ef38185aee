/// How far the connected replicas of a Redis primary have come, from `INFO replication`.
struct RedisReplication {
  /// Changes at a failover or a restart, after which offsets cannot be compared.
  private let history: Substring?
  private let offset: Int
  /// What each replica has acknowledged; -1 while it synchronizes.
  private let replicaOffsets: [Int]

  /// Returns nil unless the text is that of a primary.
  init?(info: String) {
    let fields = Self.pairs(info.split(whereSeparator: \.isNewline), separator: ":")
    guard fields["role"] == "master", let count = fields["connected_slaves"].flatMap({ Int($0) }),
      (0...10_000).contains(count), let offset = fields["master_repl_offset"].flatMap({ Int($0) })
    else { return nil }
    self.offset = offset
    history = fields["master_replid"]
    replicaOffsets = (0..<count).map { index in
      let line: Substring = fields["slave\(index)"] ?? ""
      let replica = Self.pairs(line.split(separator: ","), separator: "=")
      guard replica["state"] == "online" else { return -1 }
      return replica["offset"].flatMap { Int($0) } ?? -1
    }
  }

  /// Whether all replicas, and no fewer than at an earlier moment, have what the primary had then.
  func hasReplicated(_ earlier: RedisReplication) -> Bool {
    history == earlier.history && replicaOffsets.count >= earlier.replicaOffsets.count
      && replicaOffsets.allSatisfy { $0 >= earlier.offset }
  }

  private static func pairs(_ texts: [Substring], separator: Character) -> [Substring: Substring] {
    var pairs: [Substring: Substring] = [:]
    for text in texts {
      guard let index = text.firstIndex(of: separator) else { continue }
      pairs[text[..<index]] = text[index...].dropFirst()
    }
    return pairs
  }
}
