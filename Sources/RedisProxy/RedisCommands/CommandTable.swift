package import Redis

/// Tells the proxy, by name, whether a Redis command writes or blocks, and where its keys are.
package struct CommandTable: Sendable {
  /// The first one is ``CommandInfo/unknown``.
  package private(set) var entries = [CommandInfo.unknown]
  private var indices: [CommandName: Int] = [:]

  private init(_ listed: [CommandInfo]) {
    // Servers reject the last two whether or not they list them.
    for entry in listed + [CommandInfo("post"), CommandInfo("host:")] {
      guard let name = CommandName(entry.name), indices[name] == nil else { continue }
      indices[name] = entries.count
      entries.append(entry)
    }
  }

  /// Builds a table from the reply to `COMMAND`, or returns nil if it lists no commands.
  package init?(reply: RESPValue) {
    guard let listed = reply.array?.compactMap(CommandInfo.init), !listed.isEmpty else {
      return nil
    }
    self.init(listed)
  }

  /// Whether the server has `CLIENT SETINFO`, which was added in Redis 7.2.
  package var supportsSetInfo: Bool { self["client"].subcommands["setinfo"] != nil }

  /// Returns the index in ``entries`` of the name at `range`, or 0 if it is unknown.
  ///
  /// Redis compares names as C strings, so a zero byte can end a name.
  package func index(_ bytes: Span<UInt8>, _ range: Range<Int>) -> Int {
    if let name = CommandName(bytes, range), let index = indices[name] { return index }
    guard let end = range.first(where: { bytes[$0] == 0 }) else { return 0 }
    return index(bytes, range.lowerBound..<end)
  }

  package subscript(name: String) -> CommandInfo {
    let bytes = Array(name.utf8)
    return entries[index(bytes.span, 0..<bytes.count)]
  }

  // MARK: The built-in table

  /// The table used until the server's has been loaded, or if `COMMAND` is forbidden.
  package static let builtIn = CommandTable(
    special.map { CommandInfo($0, keySpecs: KeySpec.assumed(for: $0, first: 0, last: 0, step: 0)) }
      + reads.map { entry($0, flags: ["readonly"]) } + (blocking + writes).map { entry($0) })

  private static func entry(_ name: String, flags: Set<String> = []) -> CommandInfo {
    let first = noLeadingKey.contains(name) ? 0 : 1
    return CommandInfo(
      name, flags: flags, keySpecs: KeySpec.assumed(for: name, first: first, last: 1, step: 1))
  }

  private static let noLeadingKey = words(
    "bitop cluster command config echo flushall flushdb info keys lolwut ping publish scan")

  private static let special = words(
    """
    multi exec discard watch unwatch auth hello client select reset quit subscribe psubscribe
    ssubscribe unsubscribe punsubscribe sunsubscribe monitor readonly readwrite asking xread
    xreadgroup wait waitaof sync psync replconf script function shutdown
    """)

  /// These block regardless of the server's flags.
  package static let blocking = words(
    "blpop brpop brpoplpush blmove blmpop bzpopmin bzpopmax bzmpop")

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
    lpushx lrem lset ltrim mset msetex msetnx persist pexpire pexpireat pfadd pfmerge ping psetex publish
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
