import Redis

/// The atomic Lua scripts that buffer a streamed response in Redis, using the server's clock.
///
/// KEYS: the entries (stream: `<number>-0` → field `e`, an encrypted event), their metadata
/// (hash) and a copy of `last` (string), all with the same time to live. The metadata are:
///
/// | field | |
/// | --- | --- |
/// | `owner` | keyed hash of the user |
/// | `first`, `last` | numbers of the oldest entry kept and of the last one ever stored |
/// | `bytes` | the size of the entries, including overhead |
/// | `lease` | when the writing replica counts as dead without a renewal, Unix time in ms |
/// | `ended` | 1 once the stream has ended |
/// | `read` | the time of the last read, Unix time in ms |
/// | `position` | the number of the last entry that this reader had received |
enum RedisStreamScripts {
  private static let prelude = """
    local entries, metadata = KEYS[1], KEYS[2]
    local time = redis.call('TIME')
    local now = time[1] * 1000 + math.floor(time[2] / 1000)

    """

  /// Defines `memoryUse`, the fraction of `maxmemory` that is in use. It is 0 if the server has no
  /// limit or refuses `INFO`.
  private static let memoryUse = """
    local function memoryUse()
      local info = redis.pcall('INFO', 'memory')
      local limit = type(info) == 'string' and tonumber(info:match('maxmemory:(%d+)')) or 0
      return limit > 0 and tonumber(info:match('used_memory:(%d+)')) / limit or 0
    end

    """

  /// `INFO` is slow, so a stream checks the memory only once per this many bytes of growth.
  private static let memoryCheckBytes = 16 << 10

  /// Appends entries and renews the writer's lease. ARGV: owner, TTL in ms, lease in ms, byte
  /// limit, entry limit, 1 for the final batch, the first (or next) entry number, then any entries.
  ///
  /// Existing entries are skipped, so the call is idempotent. If there is a gap before the batch,
  /// all earlier entries are deleted: a stored stream never has gaps.
  ///
  /// Returns {position of the last read, ms since that read or -1 if there was none}.
  ///
  /// Streams leave memory for budgets. The call fails with `OOM` for a new stream above 70 % of
  /// `maxmemory`, and for a growing one above 80 %. It then only renews the lease and the TTL.
  static let append = RedisScript(
    name: "append",
    source: prelude + memoryUse + """
      local fields = redis.call(
        'HMGET', metadata, 'first', 'last', 'bytes', 'ended', 'read', 'position')
      local first, last, bytes = tonumber(fields[1]), tonumber(fields[2]), tonumber(fields[3])
      local position, idle = tonumber(fields[6]) or 0, -1
      if fields[5] then idle = math.max(0, now - fields[5]) end
      if fields[4] == '1' then return {position, idle} end
      local maxBytes, maxCount = tonumber(ARGV[4]), tonumber(ARGV[5])
      local function steps(size) return math.ceil(math.min(size, maxBytes) / \(memoryCheckBytes)) end
      local added = 0
      for index = 8, #ARGV do added = added + #ARGV[index] + \(Entry.bookkeepingBytes) end
      local full = redis.error_reply('OOM the rest of maxmemory is reserved for budgets')
      if not last and memoryUse() > 0.7 then return full end
      if last and steps(bytes + added) > steps(bytes) and memoryUse() > 0.8 then
        redis.call('HSET', metadata, 'lease', now + ARGV[3])
        for _, key in ipairs(KEYS) do redis.call('PEXPIRE', key, ARGV[2]) end
        return full
      end
      local start = tonumber(ARGV[7])
      if not last or start > last + 1 then
        redis.call('DEL', entries)
        first, last, bytes = start, start - 1, 0
      end
      for index = 8, #ARGV do
        local number = start + index - 8
        if number > last then
          redis.call('XADD', entries, string.format('%.0f-0', number), 'e', ARGV[index])
          last = number
          bytes = bytes + #ARGV[index] + \(Entry.bookkeepingBytes)
        end
      end
      while first <= last and (bytes > maxBytes or last - first + 1 > maxCount) do
        local oldest = redis.call('XRANGE', entries, '-', '+', 'COUNT', 1)[1]
        if not oldest then break end
        redis.call('XDEL', entries, oldest[1])
        bytes = bytes - #oldest[2][2] - \(Entry.bookkeepingBytes)
        first = first + 1
      end
      local lease = 0
      if ARGV[6] ~= '1' then lease = now + ARGV[3] end
      redis.call('HSET', metadata, 'owner', ARGV[1], 'first', first, 'last', last, 'bytes', bytes,
        'ended', ARGV[6], 'lease', lease)
      redis.call('PEXPIRE', metadata, ARGV[2])
      redis.call('PEXPIRE', entries, ARGV[2])
      redis.call('SET', KEYS[3], last, 'PX', ARGV[2])
      return {position, idle}
      """)

  /// Reads a page and records reader activity. ARGV: owner, position, byte limit, entry limit.
  ///
  /// Returns {`unknown`}, {`foreign`} (another user's stream), {`gone`} (entries evicted), or
  /// {`open`, 1 if it has ended, ms left of the writer's lease, ID, entry, ID, entry, …}.
  static let read = RedisScript(
    name: "read",
    source: prelude + """
      local fields = redis.call('HMGET', metadata, 'owner', 'first', 'last', 'lease', 'ended')
      if not fields[1] then return {'unknown'} end
      if fields[1] ~= ARGV[1] then return {'foreign'} end
      local position = tonumber(ARGV[2])
      if position + 1 < tonumber(fields[2]) then return {'gone'} end
      redis.call('HSET', metadata, 'read', now, 'position', ARGV[2])
      local page = {'open', tonumber(fields[5]), tonumber(fields[4]) - now}
      local found = redis.call(
        'XRANGE', entries, string.format('%.0f-0', position + 1), '+', 'COUNT', ARGV[4])
      local bytes = 0
      for _, entry in ipairs(found) do
        bytes = bytes + #entry[2][2]
        if #page > 3 and bytes > tonumber(ARGV[3]) then break end
        page[#page + 1] = entry[1]
        page[#page + 1] = entry[2][2]
      end
      if #found == 0 and position < tonumber(fields[3]) then return {'gone'} end
      return page
      """)
}
