import Redis

/// The Lua scripts that implement a semaphore on one Redis server.
///
/// Each runs atomically and uses the server's clock. Its cost is independent of the length (number
/// of permits), unless permits have to be reclaimed, added or trimmed. All take the same KEYS:
///
/// - `queue`: A list with a placeholder for each free permit.
/// - `inFlight`: A sorted set of the tokens of permits that Pods hold, scored by the Unix time in
///   seconds of the last heartbeat.
/// - `holders`: A hash from token to ``Holder/text``.
/// - `metadata`: A hash with the length and the cumulative counters.
/// - `tombstones`: A sorted set of the tokens reclaimed from holders whose heartbeats stopped. The
///   score is the time at which another holder retook the permit or, until then, the negated time
///   of reclamation.
/// - The wait queue's keys.
///
/// Heartbeat scores have microseconds, which is compatible with clients that use whole seconds.
/// Truncating them would age a holder by up to a second and make the order arbitrary.
enum RedisSemaphoreScripts {
  /// Every script; ``RedisStoreCheck`` verifies that their commands are allowed.
  static let all: [RedisScript] = [
    reconcile, pop, heartbeat, release, counts, joinWaitQueue, leaveWaitQueue, waiters, permit,
    permits, postNotice, readNotice,
  ]

  /// KEYS: only the notice. ARGV: its lifetime in ms.
  static let postNotice = RedisScript(
    name: "postNotice", source: "redis.call('SET', KEYS[1], 1, 'PX', ARGV[1]) return 1")

  /// KEYS: only the notice. Returns 1 if it is posted.
  static let readNotice = RedisScript(
    name: "readNotice", source: "return redis.call('EXISTS', KEYS[1])")

  /// Names the keys, and defines:
  ///
  /// - `clock()`: The Unix time in seconds.
  /// - `formatSeconds(seconds)`: The text of a time. Lua's default conversion would round it.
  /// - `refreshTTLs()`: Makes an unused semaphore expire after a day, or after 30 days if permits
  ///   are in flight. It skips TTLs that are within 10 %, so most calls write nothing.
  private static let prelude = """
    local queue, inFlight, holders, metadata, tombstones = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
    local arrivals, renewals, waitingPods = KEYS[6], KEYS[7], KEYS[8]
    local day = 86400
    local function clock()
      local time = redis.call('TIME')
      return tonumber(time[1]) + tonumber(time[2]) / 1000000
    end
    local function formatSeconds(seconds) return string.format('%.6f', seconds) end
    local function refreshTTLs()
      local ttl = day * 1000
      if redis.call('EXISTS', inFlight) == 1 then ttl = 30 * ttl end
      for _, key in ipairs({queue, inFlight, holders, metadata}) do
        local left = redis.call('PTTL', key)
        -- PTTL returns -2 for a missing key.
        if left ~= -2 and (left > ttl or left < ttl * 0.9) then
          redis.call('PEXPIRE', key, ttl)
        end
      end
    end

    """

  /// Defines:
  ///
  /// - `owns(token, uid)`: Whether an in-flight permit is bound to this Pod's UID or to none yet,
  ///   and its holder text. Permits of other implementations have no holder and count as unbound.
  /// - `recordLoss(token, now)`: Counts a reclaimed holder that turned out to be alive and deletes
  ///   its tombstone. Returns how many milliseconds ago another holder retook the permit. That is
  ///   the over-length time, in which too many Pods may have run.
  private static let ownership = """
    local function owns(token, uid)
      local text = redis.call('HGET', holders, token)
      if not text then return true, nil end
      local bound = string.match(text, '^%S*')
      return bound == '' or bound == '-' or bound == uid, text
    end
    local function recordLoss(token, now)
      local tombstone = redis.call('ZSCORE', tombstones, token)
      if not tombstone then return 0 end
      local overLength = 0
      if tonumber(tombstone) > 0 then overLength = math.max(0, math.floor((now - tombstone) * 1000)) end
      redis.call('ZREM', tombstones, token)
      redis.call('HINCRBY', metadata, 'lost', 1)
      redis.call('HINCRBY', metadata, 'over-length-ms', overLength)
      refreshTTLs()
      return overLength
    end

    """

  /// Defines `counts(now, staleAfter)`, which returns {length, reclaimed, lost, over-length ms, free, in
  /// flight, stale, oldest token or nil, its heartbeat age in µs, its holder or nil, waiters}.
  private static let counting =
    RedisWaitQueueScripts.prelude + """
      local function counts(now, staleAfter)
        local stored = redis.call('HMGET', metadata, 'length', 'reclaimed', 'lost', 'over-length-ms')
        local oldest = redis.call('ZRANGE', inFlight, 0, 0, 'WITHSCORES')
        local age, holder = 0, false
        if oldest[1] then
          age = math.floor(math.max(0, now - oldest[2]) * 1000000)
          holder = redis.call('HGET', holders, oldest[1])
        end
        return {
          stored[1], stored[2], stored[3], stored[4], redis.call('LLEN', queue),
          redis.call('ZCARD', inFlight),
          redis.call('ZCOUNT', inFlight, '-inf', '(' .. formatSeconds(now - staleAfter)),
          oldest[1] or false, age, holder, countWaiters()
        }
      end

      """

  /// ARGV: stale threshold in seconds. Returns `counts`. Read-only.
  static let counts = RedisScript(
    name: "counts", source: prelude + counting + "return counts(clock(), tonumber(ARGV[1]))")

  /// ARGV: stale threshold in seconds, waiter ID, its arrival time or '', its Pod as
  /// ``Holder/text``. Returns {waiters ahead, arrival, `counts`}.
  static let joinWaitQueue = RedisScript(
    name: "joinWaitQueue",
    source: prelude + counting + """
      local now = microseconds()
      prune(now)
      local ahead, arrival = join(ARGV[2], ARGV[3], ARGV[4], now)
      return {ahead, arrival, counts(clock(), tonumber(ARGV[1]))}
      """)

  /// ARGV: waiter ID, prefix of the wakeup lists.
  static let leaveWaitQueue = RedisScript(
    name: "leaveWaitQueue",
    source: prelude + RedisWaitQueueScripts.prelude + """
      leave(ARGV[1])
      local free = redis.call('LLEN', queue)
      if free > 0 then wake(ARGV[2], free) end
      return 1
      """)

  static let waiters = RedisScript(
    name: "waiters", source: prelude + RedisWaitQueueScripts.prelude + "return listWaiters()")

  /// ARGV: token. Returns {heartbeat age in µs, holder or nil}, or nil if it is not in flight.
  static let permit = RedisScript(
    name: "permit",
    source: prelude + """
      local score = redis.call('ZSCORE', inFlight, ARGV[1])
      if not score then return false end
      return {
        math.floor(math.max(0, clock() - score) * 1000000), redis.call('HGET', holders, ARGV[1])
      }
      """)

  /// Reads one page of permits, oldest renewal first.
  ///
  /// - ARGV: minimum score, number of entries with that score to skip, page size.
  /// - Returns: {{token, score, …}, {holder or nil, …}, now}.
  static let permits = RedisScript(
    name: "permits",
    source: prelude + """
      local page = redis.call(
        'ZRANGEBYSCORE', inFlight, ARGV[1], '+inf', 'WITHSCORES', 'LIMIT', ARGV[2], ARGV[3])
      local tokens = {}
      for index = 1, #page, 2 do tokens[#tokens + 1] = page[index] end
      local texts = {}
      if #tokens > 0 then texts = redis.call('HMGET', holders, unpack(tokens)) end
      return {page, texts, formatSeconds(clock())}
      """)

  /// Defines `reclaim(now, cutoff)`, which replaces the permits whose last heartbeat is before
  /// `cutoff` with tombstones. It works in batches of 1,000, and keeps at most 1,000 tombstones for
  /// a day.
  ///
  /// It also resets heartbeats that lie in the future to now, so that a client with a wrong clock
  /// does not keep its permit longer than others.
  private static let reclaiming = """
    local function reclaim(now, cutoff)
      local count = 0
      repeat
        local stale = redis.call('ZRANGEBYSCORE', inFlight, '-inf', '(' .. cutoff, 'LIMIT', 0, 1000)
        if #stale > 0 then
          -- Start with a write that fails when the server is out of memory. Such a server may also
          -- have refused heartbeats, so it must not reclaim anything.
          redis.call('HINCRBY', metadata, 'reclaimed', #stale)
          local entries = {}
          for index, token in ipairs(stale) do
            -- The offset keeps permits that are reclaimed together in heartbeat order.
            entries[#entries + 1] = formatSeconds(-now - (count + index) / 1000000)
            entries[#entries + 1] = token
          end
          redis.call('ZREM', inFlight, unpack(stale))
          redis.call('HDEL', holders, unpack(stale))
          redis.call('ZADD', tombstones, unpack(entries))
        end
        count = count + #stale
      until #stale < 1000
      if count > 0 then
        redis.call('ZREMRANGEBYSCORE', tombstones, formatSeconds(day - now), formatSeconds(now - day))
        local excess = redis.call('ZCARD', tombstones) - 1000
        if excess > 0 then
          -- Evict tombstones of retaken permits first, and within each group the oldest.
          local untaken = redis.call('ZCOUNT', tombstones, '-inf', '(0')
          local taken = math.min(excess, redis.call('ZCARD', tombstones) - untaken)
          if taken > 0 then
            redis.call('ZREMRANGEBYRANK', tombstones, untaken, untaken + taken - 1)
          end
          if excess > taken then
            redis.call('ZREMRANGEBYRANK', tombstones, untaken - (excess - taken), untaken - 1)
          end
        end
        redis.call('EXPIRE', tombstones, day)
      end
      repeat
        local future = redis.call(
          'ZRANGEBYSCORE', inFlight, '(' .. formatSeconds(now), '+inf', 'LIMIT', 0, 1000)
        for _, token in ipairs(future) do redis.call('ZADD', inFlight, formatSeconds(now), token) end
      until #future < 1000
    end

    """

  /// Reclaims the permits whose last heartbeat is before a cutoff, then fills or trims the queue.
  ///
  /// - ARGV: length, stale threshold in seconds, a UUID without its last 12 digits, the cutoff as
  ///   Unix time in seconds or '-inf'.
  /// - Returns: {`counts`, the cutoff for the permits that are stale now}.
  static let reconcile = RedisScript(
    name: "reconcile",
    source: prelude + counting + reclaiming + """
      local limit, staleAfter, now = tonumber(ARGV[1]), tonumber(ARGV[2]), clock()
      local free = redis.call('LLEN', queue)
      reclaim(now, ARGV[4])
      local target = math.max(0, limit - redis.call('ZCARD', inFlight))
      if free > target then
        if target == 0 then
          redis.call('DEL', queue)
        else
          redis.call('LTRIM', queue, 0, target - 1)
        end
      end
      local serial = 0
      while free < target do
        local placeholders = {}
        for index = 1, math.min(1000, target - free) do
          serial = serial + 1
          placeholders[index] = ARGV[3] .. string.format('%012x', serial)
        end
        free = redis.call('RPUSH', queue, unpack(placeholders))
      end
      -- Other implementations release permits without deleting their holders.
      if redis.call('HLEN', holders) > redis.call('ZCARD', inFlight) then
        for _, token in ipairs(redis.call('HKEYS', holders)) do
          if not redis.call('ZSCORE', inFlight, token) then redis.call('HDEL', holders, token) end
        end
      end
      if redis.call('HGET', metadata, 'length') ~= ARGV[1] then
        redis.call('HSET', metadata, 'length', ARGV[1])
      end
      refreshTTLs()
      return {counts(now, staleAfter), formatSeconds(now - staleAfter)}
      """)

  /// Takes a free permit.
  ///
  /// - ARGV: length, new token, initial heartbeat age in seconds, holder text, number of waiters
  ///   ahead or '' for all of them.
  /// - Returns: 1, or 0 if no permit is available.
  static let pop = RedisScript(
    name: "pop",
    source: prelude + RedisWaitQueueScripts.prelude + """
      local limit, inUse = tonumber(ARGV[1]), redis.call('ZCARD', inFlight)
      local free = math.min(limit - inUse, redis.call('LLEN', queue))
      if free <= 0 or free <= (tonumber(ARGV[5]) or countWaiters()) then return 0 end
      local now = clock()
      -- Start with a write that fails when the server is out of memory.
      redis.call('ZADD', inFlight, formatSeconds(now - tonumber(ARGV[3])), ARGV[2])
      redis.call('HSET', holders, ARGV[2], ARGV[4])
      redis.call('LPOP', queue)
      local untaken = redis.call('ZCOUNT', tombstones, '-inf', '(0')
      if untaken > 0 and inUse + 1 + untaken > limit then
        local oldest = redis.call('ZREVRANGEBYSCORE', tombstones, '(0', '-inf', 'LIMIT', 0, 1)
        redis.call('ZADD', tombstones, formatSeconds(now), oldest[1])
        redis.call('EXPIRE', tombstones, day)
      end
      refreshTTLs()
      return 1
      """)

  /// ARGV: token, Pod UID or '', holder text. Returns {1}, or {0, over-length ms} if the Pod does
  /// not hold the permit.
  static let heartbeat = RedisScript(
    name: "heartbeat",
    source: prelude + ownership + """
      local now = clock()
      local score = redis.call('ZSCORE', inFlight, ARGV[1])
      if not score then return {0, recordLoss(ARGV[1], now)} end
      local isOwner, text = owns(ARGV[1], ARGV[2])
      if not isOwner then return {0, 0} end
      -- After its first write, a script may continue on a server that is out of memory. PEXPIRE is
      -- always allowed, so heartbeats still succeed there.
      redis.call('PEXPIRE', inFlight, 30 * day * 1000)
      if tonumber(score) < now then redis.call('ZADD', inFlight, formatSeconds(now), ARGV[1]) end
      if text ~= ARGV[3] then redis.call('HSET', holders, ARGV[1], ARGV[3]) end
      refreshTTLs()
      return {1}
      """)

  /// Releases a permit, or records its loss if it was reclaimed.
  ///
  /// The queue gets a new placeholder and not the token. Otherwise its next holder could not be
  /// told from the previous one.
  ///
  /// - ARGV: token, Pod UID or '', new placeholder, prefix of the wakeup lists.
  /// - Returns: 1, or 0 if there was nothing to release.
  static let release = RedisScript(
    name: "release",
    source: prelude + RedisWaitQueueScripts.prelude + ownership + """
      if not redis.call('ZSCORE', inFlight, ARGV[1]) then
        if ARGV[2] ~= '' then recordLoss(ARGV[1], clock()) end
        return 0
      end
      if not owns(ARGV[1], ARGV[2]) then return 0 end
      local limit = tonumber(redis.call('HGET', metadata, 'length') or '') or math.huge
      local free = redis.call('LLEN', queue)
      redis.call('ZREM', inFlight, ARGV[1])
      redis.call('HDEL', holders, ARGV[1])
      if free + redis.call('ZCARD', inFlight) < limit then
        redis.call('RPUSH', queue, ARGV[3])
        wake(ARGV[4], free + 1)
      end
      refreshTTLs()
      return 1
      """)
}
