import Redis

/// What happens on the queue Redis: each script is one atomic step, and costs the same for any
/// length while there is nothing to reclaim, fill or trim. The time is always the server's.
///
/// KEYS of all scripts: the queue (list), the permits in flight (sorted set: Unix time in seconds of
/// the last heartbeat), their holders (hash: ``Holder/text``), what is known about the semaphore
/// (hash), the tombstones of reclaimed permits (sorted set: when another took the slot, or, while
/// nobody has, when it was reclaimed, negated), and the line of those who wait
/// (``RedisLineKeys/all``).
///
/// We write heartbeats with microseconds. Sorted sets compare numbers, so whoever writes and reads
/// whole seconds is not disturbed; a fraction that was cut off would make a holder up to a second
/// older than it is, and the order of holders accidental.
enum RedisSemaphoreScripts {
  /// Every script; ``RedisStoreCheck`` verifies that their commands are allowed.
  static let all: [RedisScript] = [
    settle, pop, heartbeat, release, counts, joinLine, leaveLine, line, permit, permits,
  ]

  /// Shared by all scripts.
  ///
  /// - `clock()`: seconds since 1970, and `number(seconds)` its text; Lua's own would round.
  /// - `keep()`: what nobody uses any more goes away by itself. An idle queue only says `length`,
  ///   so it may go after a day; with permits in flight all stays for a month after the last use.
  ///   Sets a time only where it is off by a tenth, so that most calls write nothing.
  private static let terms = """
    local queue, flight, holders, about, graves = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
    local line, seen, names = KEYS[6], KEYS[7], KEYS[8]
    local day = 86400
    local function clock()
      local time = redis.call('TIME')
      return tonumber(time[1]) + tonumber(time[2]) / 1000000
    end
    local function number(seconds) return string.format('%.6f', seconds) end
    local function keep()
      local life = day * 1000
      if redis.call('EXISTS', flight) == 1 then life = 30 * life end
      for _, key in ipairs({queue, flight, holders, about}) do
        local left = redis.call('PTTL', key)
        if left ~= -2 and (left > life or left < life * 0.9) then
          redis.call('PEXPIRE', key, life)
        end
      end
    end

    """

  /// `mine(token, uid)`: whether a permit in flight is unbound or bound to this Pod, and what is
  /// written of its holder. Another implementation writes nothing: that is unbound.
  ///
  /// `mourn(token, now)`: a reclaimed holder is back. Forgets its tombstone, counts, and returns for
  /// how many milliseconds another had its slot.
  private static let ownership = """
    local function mine(token, uid)
      local text = redis.call('HGET', holders, token)
      if not text then return true, nil end
      local bound = string.match(text, '^%S*')
      return bound == '' or bound == '-' or bound == uid, text
    end
    local function mourn(token, now)
      local grave = redis.call('ZSCORE', graves, token)
      if not grave then return 0 end
      local over = 0
      if tonumber(grave) > 0 then over = math.max(0, math.floor((now - grave) * 1000)) end
      redis.call('ZREM', graves, token)
      redis.call('HINCRBY', about, 'lost', 1)
      redis.call('HINCRBY', about, 'over-length-ms', over)
      keep()
      return over
    end

    """

  /// `counts(now, limit)`: {length, reclaimed, lost, over-length ms, queue, in flight, stale,
  /// oldest permit or nil, its silence in µs, its holder or nil, how many wait}.
  private static let counting =
    RedisLineScripts.terms + """
      local function counts(now, limit)
        local known = redis.call('HMGET', about, 'length', 'reclaimed', 'lost', 'over-length-ms')
        local oldest = redis.call('ZRANGE', flight, 0, 0, 'WITHSCORES')
        local silence, holder = 0, false
        if oldest[1] then
          silence = math.floor(math.max(0, now - oldest[2]) * 1000000)
          holder = redis.call('HGET', holders, oldest[1])
        end
        return {
          known[1], known[2], known[3], known[4], redis.call('LLEN', queue),
          redis.call('ZCARD', flight),
          redis.call('ZCOUNT', flight, '-inf', '(' .. number(now - limit)),
          oldest[1] or false, silence, holder, length()
        }
      end

      """

  /// ARGV: seconds after which a holder is stale. Returns `counts`; changes nothing.
  static let counts = RedisScript(
    name: "counts", source: terms + counting + "return counts(clock(), tonumber(ARGV[1]))")

  /// ARGV: seconds after which a holder is stale, the waiter's id, its arrival or '', who it is.
  /// Returns {how many are in front, arrival, `counts`}.
  static let joinLine = RedisScript(
    name: "joinLine",
    source: terms + counting + """
      local now = moment()
      prune(now)
      local ahead, arrival = join(ARGV[2], ARGV[3], ARGV[4], now)
      return {ahead, arrival, counts(clock(), tonumber(ARGV[1]))}
      """)

  /// ARGV: id, what the names of waiters' lists start with.
  static let leaveLine = RedisScript(
    name: "leaveLine",
    source: terms + RedisLineScripts.terms + """
      leave(ARGV[1])
      local free = redis.call('LLEN', queue)
      if free > 0 then wake(ARGV[2], free) end
      return 1
      """)

  static let line = RedisScript(
    name: "line", source: terms + RedisLineScripts.terms + "return waiting()")

  /// ARGV: token. Returns {silence in µs, holder or nil}, or nil if it is not in flight.
  static let permit = RedisScript(
    name: "permit",
    source: terms + """
      local score = redis.call('ZSCORE', flight, ARGV[1])
      if not score then return false end
      return {
        math.floor(math.max(0, clock() - score) * 1000000), redis.call('HGET', holders, ARGV[1])
      }
      """)

  /// One page of permits, by their last heartbeat. ARGV: the first one's score, how many with that
  /// score are known already, how many at most.
  /// Returns {{token, score, …}, {holder or nil, …}, now}.
  static let permits = RedisScript(
    name: "permits",
    source: terms + """
      local page = redis.call(
        'ZRANGEBYSCORE', flight, ARGV[1], '+inf', 'WITHSCORES', 'LIMIT', ARGV[2], ARGV[3])
      local tokens = {}
      for place = 1, #page, 2 do tokens[#tokens + 1] = page[place] end
      local texts = {}
      if #tokens > 0 then texts = redis.call('HMGET', holders, unpack(tokens)) end
      return {page, texts, number(clock())}
      """)

  /// Buries what stale holders had. Also takes heartbeats that lie in the future, as a client with a
  /// wrong clock wrote them, for heartbeats of now: its holder is alive, but not for longer than
  /// others.
  private static let reclaiming = """
    local function reclaim(now, limit)
      local count = 0
      repeat
        local stale = redis.call(
          'ZRANGEBYSCORE', flight, '-inf', '(' .. number(now - limit), 'LIMIT', 0, 1000)
        if #stale > 0 then
          -- First what a server without memory refuses: then it does none of it, and nobody is
          -- taken for dead whose heartbeat it may have refused too.
          redis.call('HINCRBY', about, 'reclaimed', #stale)
          local buried = {}
          for place, token in ipairs(stale) do
            -- The longest silent first, also among those who are reclaimed at once.
            buried[#buried + 1] = number(-now - (count + place) / 1000000)
            buried[#buried + 1] = token
          end
          redis.call('ZREM', flight, unpack(stale))
          redis.call('HDEL', holders, unpack(stale))
          redis.call('ZADD', graves, unpack(buried))
        end
        count = count + #stale
      until #stale < 1000
      if count > 0 then
        redis.call('ZREMRANGEBYSCORE', graves, number(day - now), number(now - day))
        local excess = redis.call('ZCARD', graves) - 1000
        if excess > 0 then
          -- First those whose slot is taken again, then the others; of each the oldest.
          local untaken = redis.call('ZCOUNT', graves, '-inf', '(0')
          local taken = math.min(excess, redis.call('ZCARD', graves) - untaken)
          if taken > 0 then
            redis.call('ZREMRANGEBYRANK', graves, untaken, untaken + taken - 1)
          end
          if excess > taken then
            redis.call('ZREMRANGEBYRANK', graves, untaken - (excess - taken), untaken - 1)
          end
        end
        redis.call('EXPIRE', graves, day)
      end
      repeat
        local ahead = redis.call(
          'ZRANGEBYSCORE', flight, '(' .. number(now), '+inf', 'LIMIT', 0, 1000)
        for _, token in ipairs(ahead) do redis.call('ZADD', flight, number(now), token) end
      until #ahead < 1000
    end

    """

  /// ARGV: length, seconds after which a holder is stale, the start of a UUID that lacks 48 bits.
  /// Returns `counts`.
  static let settle = RedisScript(
    name: "settle",
    source: terms + counting + reclaiming + """
      local size, limit, now = tonumber(ARGV[1]), tonumber(ARGV[2]), clock()
      local free = redis.call('LLEN', queue)
      reclaim(now, limit)
      local target = math.max(0, size - redis.call('ZCARD', flight))
      if free > target then
        if target == 0 then
          redis.call('DEL', queue)
        else
          redis.call('LTRIM', queue, 0, target - 1)
        end
      end
      local serial = 0
      while free < target do
        local fresh = {}
        for place = 1, math.min(1000, target - free) do
          serial = serial + 1
          fresh[place] = ARGV[3] .. string.format('%012x', serial)
        end
        free = redis.call('RPUSH', queue, unpack(fresh))
      end
      -- Another implementation takes permits out of flight without their holders.
      if redis.call('HLEN', holders) > redis.call('ZCARD', flight) then
        for _, token in ipairs(redis.call('HKEYS', holders)) do
          if not redis.call('ZSCORE', flight, token) then redis.call('HDEL', holders, token) end
        end
      end
      if redis.call('HGET', about, 'length') ~= ARGV[1] then
        redis.call('HSET', about, 'length', ARGV[1])
      end
      keep()
      return counts(now, limit)
      """)

  /// ARGV: length, new token, how many seconds old its heartbeat is taken to be, holder, how many
  /// wait in front or '': all who wait. Returns 1, or 0 if no permit is free.
  static let pop = RedisScript(
    name: "pop",
    source: terms + RedisLineScripts.terms + """
      local limit, busy = tonumber(ARGV[1]), redis.call('ZCARD', flight)
      local free = math.min(limit - busy, redis.call('LLEN', queue))
      if free <= 0 or free <= (tonumber(ARGV[5]) or length()) then return 0 end
      local now = clock()
      -- First what a server without memory refuses.
      redis.call('ZADD', flight, number(now - tonumber(ARGV[3])), ARGV[2])
      redis.call('HSET', holders, ARGV[2], ARGV[4])
      redis.call('LPOP', queue)
      local untaken = redis.call('ZCOUNT', graves, '-inf', '(0')
      if untaken > 0 and busy + 1 + untaken > limit then
        local oldest = redis.call('ZREVRANGEBYSCORE', graves, '(0', '-inf', 'LIMIT', 0, 1)
        redis.call('ZADD', graves, number(now), oldest[1])
        redis.call('EXPIRE', graves, day)
      end
      keep()
      return 1
      """)

  /// ARGV: token, Pod UID or '', holder.
  /// Returns {1}, or {0, over-length ms} if the permit is not this Pod's.
  static let heartbeat = RedisScript(
    name: "heartbeat",
    source: terms + ownership + """
      local now = clock()
      local score = redis.call('ZSCORE', flight, ARGV[1])
      if not score then return {0, mourn(ARGV[1], now)} end
      local isMine, text = mine(ARGV[1], ARGV[2])
      if not isMine then return {0, 0} end
      -- A script that has written something may go on on a server without memory: who lives may say
      -- so, and needs no more of it.
      redis.call('PEXPIRE', flight, 30 * day * 1000)
      if tonumber(score) < now then redis.call('ZADD', flight, number(now), ARGV[1]) end
      if text ~= ARGV[3] then redis.call('HSET', holders, ARGV[1], ARGV[3]) end
      keep()
      return {1}
      """)

  /// ARGV: token, Pod UID or '', a new placeholder, what the names of waiters' lists start with. Not the
  /// token itself: whoever would get that
  /// from the queue could not be told from the one who had it.
  ///
  /// A Pod whose permit was reclaimed is back here too, if it ends before its next heartbeat.
  /// Returns 1, or 0 if there was nothing of ours.
  static let release = RedisScript(
    name: "release",
    source: terms + RedisLineScripts.terms + ownership + """
      if not redis.call('ZSCORE', flight, ARGV[1]) then
        if ARGV[2] ~= '' then mourn(ARGV[1], clock()) end
        return 0
      end
      if not mine(ARGV[1], ARGV[2]) then return 0 end
      local limit = tonumber(redis.call('HGET', about, 'length') or '') or math.huge
      local free = redis.call('LLEN', queue)
      redis.call('ZREM', flight, ARGV[1])
      redis.call('HDEL', holders, ARGV[1])
      if free + redis.call('ZCARD', flight) < limit then
        redis.call('RPUSH', queue, ARGV[3])
        wake(ARGV[4], free + 1)
      end
      keep()
      return 1
      """)
}
