import Redis

/// What happens to a stream on Redis: each script is one atomic step. The time is the server's.
///
/// KEYS: the entries (stream: `<number>-0` → field `e`, the sealed bytes) and what is known about
/// them (hash), both with the same time to live:
///
/// | field | |
/// | --- | --- |
/// | `owner` | keyed hash of the user |
/// | `first`, `last` | numbers of the oldest entry kept and of the last one ever stored |
/// | `bytes` | what the entries cost |
/// | `lease` | until when the writer is believed to live, Unix time in ms |
/// | `ended` | 1 behind the last entry |
/// | `read` | when a reader last looked, Unix time in ms |
/// | `position` | behind which entry that was |
enum RedisStreamScripts {
  private static let prelude = """
    local entries, about = KEYS[1], KEYS[2]
    local time = redis.call('TIME')
    local now = time[1] * 1000 + math.floor(time[2] / 1000)

    """

  /// Adds entries, or none to say that the writer lives. ARGV: owner, time to live in ms, lease in
  /// ms, bytes and entries to keep, 1 for the last call, the number of the first entry given (of the
  /// next one if there is none), then entries.
  ///
  /// What is there already is not added again, so a call whose reply was lost can be repeated. If
  /// entries are missing before the first one given, because the writer had to give them up or the
  /// server has forgotten them, those before are dropped: what is kept never has a hole.
  ///
  /// Returns {the last reader's position, for how many ms no reader has looked, or -1 if none ever
  /// has}.
  static let append = RedisScript(
    name: "append",
    source: prelude + """
      local known = redis.call('HMGET', about, 'first', 'last', 'bytes', 'ended', 'read', 'position')
      local first, last, bytes = tonumber(known[1]), tonumber(known[2]), tonumber(known[3])
      local position, silence = tonumber(known[6]) or 0, -1
      if known[5] then silence = math.max(0, now - known[5]) end
      if known[4] == '1' then return {position, silence} end
      local start = tonumber(ARGV[7])
      if not last or start > last + 1 then
        redis.call('DEL', entries)
        first, last, bytes = start, start - 1, 0
      end
      for place = 8, #ARGV do
        local number = start + place - 8
        if number > last then
          redis.call('XADD', entries, string.format('%.0f-0', number), 'e', ARGV[place])
          last = number
          bytes = bytes + #ARGV[place] + \(SealedEntry.overhead)
        end
      end
      local most, count = tonumber(ARGV[4]), tonumber(ARGV[5])
      while first <= last and (bytes > most or last - first + 1 > count) do
        local oldest = redis.call('XRANGE', entries, '-', '+', 'COUNT', 1)[1]
        if not oldest then break end
        redis.call('XDEL', entries, oldest[1])
        bytes = bytes - #oldest[2][2] - \(SealedEntry.overhead)
        first = first + 1
      end
      local lease = 0
      if ARGV[6] ~= '1' then lease = now + ARGV[3] end
      redis.call('HSET', about, 'owner', ARGV[1], 'first', first, 'last', last, 'bytes', bytes,
        'ended', ARGV[6], 'lease', lease)
      redis.call('PEXPIRE', about, ARGV[2])
      redis.call('PEXPIRE', entries, ARGV[2])
      return {position, silence}
      """)

  /// Entries behind a position, and a mark that somebody reads. ARGV: owner, position, bytes and
  /// entries of a page.
  ///
  /// Returns {`unknown`}, {`wrongOwner`}, {`gone`}, or {`open`, 1 if it has ended, ms left of the
  /// writer's lease, id, entry, id, entry, …}.
  static let read = RedisScript(
    name: "read",
    source: prelude + """
      local known = redis.call('HMGET', about, 'owner', 'first', 'last', 'lease', 'ended')
      if not known[1] then return {'unknown'} end
      if known[1] ~= ARGV[1] then return {'foreign'} end
      local position = tonumber(ARGV[2])
      if position + 1 < tonumber(known[2]) then return {'gone'} end
      redis.call('HSET', about, 'read', now, 'position', ARGV[2])
      local page = {'open', tonumber(known[5]), tonumber(known[4]) - now}
      local found = redis.call(
        'XRANGE', entries, string.format('%.0f-0', position + 1), '+', 'COUNT', ARGV[4])
      local bytes = 0
      for _, entry in ipairs(found) do
        bytes = bytes + #entry[2][2]
        if #page > 3 and bytes > tonumber(ARGV[3]) then break end
        page[#page + 1] = entry[1]
        page[#page + 1] = entry[2][2]
      end
      if #found == 0 and position < tonumber(known[3]) then return {'gone'} end
      return page
      """)

  /// Ends the wait of a replica that watches this key among others. ARGV: time to live in ms.
  static let wakeup = RedisScript(
    name: "ring",
    source: """
      redis.call('XADD', KEYS[1], 'MAXLEN', 1, '*', 'e', '')
      return redis.call('PEXPIRE', KEYS[1], ARGV[1])
      """)
}
