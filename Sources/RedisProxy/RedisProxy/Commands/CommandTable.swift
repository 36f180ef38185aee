import Redis

/// Tells the proxy, by name, whether a Redis command writes, blocks or may go to a replica.
///
/// It is queried for every command, so it is an open-addressing hash table at most a quarter full.
struct CommandTable: Sendable {
  struct Entry: Hashable, Sendable {
    /// The lowercase name, used as a metric label.
    let name: String
    let kind: CommandKind
    /// May go to a replica.
    let isRead: Bool
    /// May be replicated, so that `WAIT` has to cover it.
    var mayWrite = true
    /// May keep the server busy until it is killed.
    var runsScript = false
    var keys = KeyPositions.none
    /// The number of words, or the negative of the minimum; 0 if unknown.
    var arity = 0
  }

  /// The entry for unlisted commands. They may write, so they go to the primary.
  static let unknown = Entry(name: "other", kind: .plain, isRead: false)

  /// The first one is ``unknown``.
  let entries: [Entry]
  /// Whether the server has `CLIENT SETINFO`, which was added in Redis 7.2.
  let supportsSetInfo: Bool
  private let names: [CommandName?]
  private let indices: [Int]
  private let mask: Int

  init(_ listed: [Entry], supportsSetInfo: Bool = false) {
    self.supportsSetInfo = supportsSetInfo
    var size = 64
    while size < listed.count * 4 { size *= 2 }
    var entries = [Self.unknown]
    var names = [CommandName?](repeating: nil, count: size)
    var indices = [Int](repeating: 0, count: size)
    for entry in listed {
      guard let name = CommandName(entry.name) else { continue }
      var slot = name.hash & (size - 1)
      while let other = names[slot], other != name { slot = (slot + 1) & (size - 1) }
      guard names[slot] == nil else { continue }
      names[slot] = name
      indices[slot] = entries.count
      entries.append(entry)
    }
    self.entries = entries
    self.names = names
    self.indices = indices
    mask = size - 1
  }

  /// Returns the index in ``entries`` of the name at `range`, or 0 if it is unknown.
  ///
  /// Redis compares names as C strings, so a zero byte can end a name.
  func index(_ bytes: Span<UInt8>, _ range: Range<Int>) -> Int {
    let index = find(bytes, range)
    guard index == 0, let end = range.first(where: { bytes[$0] == 0 }) else { return index }
    return find(bytes, range.lowerBound..<end)
  }

  private func find(_ bytes: Span<UInt8>, _ range: Range<Int>) -> Int {
    guard let name = CommandName(bytes, range) else { return 0 }
    var slot = name.hash & mask
    while let other = names[slot] {
      if other == name { return indices[slot] }
      slot = (slot + 1) & mask
    }
    return 0
  }

  subscript(name: String) -> Entry {
    let bytes = Array(name.utf8)
    return entries[index(bytes.span, 0..<bytes.count)]
  }

  // MARK: The server's table

  /// Builds a table from the reply to `COMMAND`, or returns nil if it lists no commands.
  ///
  /// See https://redis.io/docs/latest/commands/command.
  init?(reply: RESPValue) {
    guard let commands = reply.array, !commands.isEmpty else { return nil }
    var listed: [Entry] = []
    var supportsSetInfo = false
    for command in commands {
      guard let parts = command.array, parts.count >= 3, let name = parts[0].string else {
        continue
      }
      var flags = Set((parts[2].array ?? []).compactMap(\.string))
      // Before Redis 7, only the ACL category marks a blocking command.
      let categories = parts.count > 6 ? parts[6].array ?? [] : []
      if categories.contains(where: { $0.string == "@blocking" }) { flags.insert("blocking") }
      let numbers = parts.map { Int(Int32(clamping: $0.integer ?? 0)) } + [0, 0, 0]
      var entry = Self.entry(name.lowercased(), flags: flags)
      entry.arity = numbers[1]
      entry.keys = KeyPositions(
        of: entry.name, first: numbers[3], last: numbers[4], step: numbers[5])
      listed.append(entry)
      if name.lowercased() == "client", parts.count > 9 {
        supportsSetInfo = (parts[9].array ?? []).contains {
          $0.array?.first?.string?.lowercased() == "client|setinfo"
        }
      }
    }
    guard !listed.isEmpty else { return nil }
    self.init(listed + Self.httpRequest, supportsSetInfo: supportsSetInfo)
  }

  /// Derives an entry from a command's flags and the exceptions listed below.
  private static func entry(_ name: String, flags: Set<String>, hasKey: Bool = false) -> Entry {
    var entry = route(name, flags: flags)
    entry.mayWrite = !flags.contains("readonly") && !neverReplicated.contains(name)
    entry.runsScript = scripts.contains(name)
    entry.keys = KeyPositions(
      of: name, first: hasKey && !noLeadingKey.contains(name) ? 1 : 0, last: 1, step: 1)
    return entry
  }

  private static let scripts: Set<String> = [
    "eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro",
  ]

  /// Commands without the flag `readonly` that write nothing.
  private static let neverReplicated: Set<String> = [
    "ping", "echo", "info", "time", "role", "command", "config", "acl", "client", "hello", "auth",
    "select", "reset", "multi", "exec", "discard", "watch", "unwatch", "wait", "waitaof", "xread",
    "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
    "pubsub", "monitor", "readonly", "readwrite",
  ]

  private static func route(_ name: String, flags: Set<String>) -> Entry {
    if let kind = CommandKind(special: name) {
      return Entry(name: name, kind: kind, isRead: kind == .optionallyBlocking && name == "xread")
    }
    let blocks = flags.contains("blocking") || Self.blocking.contains(name)
    let kind: CommandKind = blocks ? .blocking : .plain
    let isRead =
      kind == .plain && flags.contains("readonly") && !flags.contains("write")
      && !primaryReads.contains(name)
    return Entry(name: name, kind: kind, isRead: isRead)
  }

  /// Read-only commands that still need the primary. A cursor is valid only on the server that
  /// issued it, a script is cached only where it was loaded, and `TOUCH` and `OBJECT` concern a
  /// key's access statistics.
  private static let primaryReads: Set<String> = [
    "scan", "sscan", "hscan", "zscan", "evalsha_ro", "touch", "object",
  ]

  // MARK: The built-in table

  /// The table used until the server's has been loaded, or if `COMMAND` is forbidden.
  static let builtIn: CommandTable = {
    var entries = special.map { entry($0, flags: []) }
    entries += blocking.map { entry($0, flags: ["blocking"], hasKey: true) }
    entries += reads.map { entry($0, flags: ["readonly"], hasKey: true) }
    entries += writes.map { entry($0, flags: [], hasKey: true) }
    return CommandTable(entries + httpRequest)
  }()

  private static let noLeadingKey = words(
    "bitop cluster command config echo flushall flushdb info keys lolwut ping publish scan")

  private static let special = words(
    """
    multi exec discard watch unwatch auth hello client select reset quit subscribe psubscribe
    ssubscribe unsubscribe punsubscribe sunsubscribe monitor readonly readwrite asking xread
    xreadgroup wait waitaof sync psync replconf script function shutdown
    """)

  /// These block regardless of the server's flags.
  private static let blocking = words(
    "blpop brpop brpoplpush blmove blmpop bzpopmin bzpopmax bzmpop")

  /// Added to every table, because servers reject them whether or not they list them.
  private static let httpRequest = words("post host:").map { entry($0, flags: []) }

  private static let reads = words(
    """
    bitcount bitfield_ro bitpos dbsize dump eval_ro exists expiretime fcall_ro geodist geohash
    geopos georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hget hgetall
    hkeys hlen hmget hrandfield hstrlen hvals keys lcs lindex llen lolwut lpos lrange mget
    pexpiretime pfcount pttl randomkey scard sdiff sinter sintercard sismember smembers smismember
    sort_ro srandmember strlen substr sunion ttl type xlen xpending xrange xrevrange zcard zcount
    zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank
    zrevrange zrevrangebylex zrevrangebyscore zrevrank zscore zunion scan sscan hscan zscan
    evalsha_ro touch object
    """)

  /// Listed for their metric labels. Unlisted commands are routed the same way.
  private static let writes = words(
    """
    append bitfield bitop copy decr decrby del echo eval evalsha expire expireat fcall flushall
    flushdb geoadd georadius georadiusbymember geosearchstore getdel getex getset hdel hincrby
    hincrbyfloat hmset hset hsetnx incr incrby incrbyfloat info linsert lmove lmpop lpop lpush
    lpushx lrem lset ltrim mset msetnx persist pexpire pexpireat pfadd pfmerge ping psetex publish
    rename renamenx restore role rpop rpoplpush rpush rpushx sadd sdiffstore set setbit
    setex setnx setrange sinterstore smove sort spop spublish srem sunionstore time unlink xack
    xadd xautoclaim xclaim xdel xgroup xinfo xsetid xtrim zadd zdiffstore zincrby zinterstore
    zmpop zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore
    zunionstore command config memory cluster
    """)

  private static func words(_ text: String) -> [String] {
    text.split(whereSeparator: \.isWhitespace).map(String.init)
  }
}
