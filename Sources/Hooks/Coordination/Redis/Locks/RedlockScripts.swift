import Redis

/// The Lua scripts that implement a lock on one Redis server. Each runs atomically.
///
/// A script takes the KEYS that it needs in this order: the lock, the counter that issues its
/// fencing tokens, the wait queue's keys, and the last holder. The value of a lock is a ``LockRecord``, `<token> <Pod
/// UID or -> <JSON>`. A lock without a UID is a claim: the webhook took it before the Pod existed.
enum RedlockScripts {
  /// Every script; ``RedisStoreCheck`` verifies that their commands are allowed.
  static let all: [RedisScript] = [
    acquire, joinWaitQueue, leaveWaitQueue, extend, raiseCounter, restore, release, inspect,
  ]

  /// Defines `owns(value, token, uid)`: whether a lock has this token and is unbound or bound to
  /// this Pod.
  private static let ownership = """
    local function owns(value, token, uid)
      local storedToken, storedUID = string.match(value, '^(%S+) ?(%S*)')
      return storedToken == token and (storedUID == '' or storedUID == '-' or storedUID == uid)
    end

    """

  /// Acquires the lock.
  ///
  /// - KEYS: lock, counter, wait queue, last holder.
  /// - ARGV: value, TTL in ms, counter TTL in ms, the required last holder or '', the new one or '', the
  ///   required uptime in ms or '', and the `run_id` that needs none or ''. A waiter adds its ID, its arrival
  ///   time or '', and its Pod as ``Holder/text``.
  /// - Returns: {1, counter} if granted, {0, value, TTL, ahead, arrival} if taken, {2, first
  ///   waiter, ahead, arrival} if free but another waiter is ahead, {3} if the last holder differs, or
  ///   {4, `run_id`, ahead, arrival} if the server has not been up for long enough. `run_id` is
  ///   ``RedisServerSettings/unknownRunID`` if the server hides its uptime.
  static let acquire = acquiring(beforeGrant: "")

  /// Like ``acquire``, but a promoted replica grants nothing. The client checks this when it
  /// connects, but a proxy can keep a connection open through a failover. The error makes the client
  /// connect again.
  static let acquireUnlessPromoted = acquiring(
    beforeGrant: """
      local replication = redis.pcall('INFO', 'replication')
      if type(replication) == 'string' and string.find(replication, 'replid2:0*[1-9a-f]') then
        return redis.error_reply('READONLY the server was promoted from a replica')
      end
      """)

  private static func acquiring(beforeGrant: String) -> RedisScript {
    RedisScript(
      name: "acquire",
      source: "local arrivals, renewals, waitingPods = KEYS[3], KEYS[4], KEYS[5]\n"
        + RedisWaitQueueScripts.prelude + """
          if ARGV[4] ~= '' and redis.call('GET', KEYS[6]) ~= ARGV[4] then return {3} end
          local ahead, arrival = 0, 0
          if ARGV[8] then
            local now = microseconds()
            prune(now)
            ahead, arrival = join(ARGV[8], ARGV[9], ARGV[10], now)
          else
            ahead = countWaiters()
          end
          local current = redis.call('GET', KEYS[1])
          if current then
            return {0, current, redis.call('PTTL', KEYS[1]), ahead, arrival}
          end
          if ahead > 0 then
            return {2, listWaiters()[1] or '', ahead, arrival}
          end
          \(beforeGrant)
          if ARGV[6] ~= '' then
            local server = redis.pcall('INFO', 'server')
            if type(server) ~= 'string' then server = '' end
            local run, uptime = string.match(server, 'run_id:(%w+)'), string.match(server, 'uptime_in_seconds:(%d+)')
            if not (run and uptime) then run, uptime = '\(RedisServerSettings.unknownRunID)', 0 end
            -- The uptime is a difference of whole seconds, so it can be almost one too many.
            if run ~= ARGV[7] and (uptime - 1) * 1000 < tonumber(ARGV[6]) then return {4, run, ahead, arrival} end
          end
          local counter = redis.call('INCR', KEYS[2])
          redis.call('PEXPIRE', KEYS[2], ARGV[3])
          redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
          if ARGV[5] ~= '' then redis.call('SET', KEYS[6], ARGV[5], 'PX', ARGV[3]) end
          if ARGV[8] then leave(ARGV[8]) end
          return {1, counter}
          """)
  }

  /// - KEYS: lock, wait queue.
  /// - ARGV: waiter ID, its arrival time or '', and its Pod as ``Holder/text``.
  /// - Returns: {value or nil, TTL, ahead, arrival}.
  static let joinWaitQueue = RedisScript(
    name: "joinLockQueue",
    source: "local arrivals, renewals, waitingPods = KEYS[2], KEYS[3], KEYS[4]\n"
      + RedisWaitQueueScripts.prelude + """
        local now = microseconds()
        prune(now)
        local ahead, arrival = join(ARGV[1], ARGV[2], ARGV[3], now)
        return {redis.call('GET', KEYS[1]), redis.call('PTTL', KEYS[1]), ahead, arrival}
        """)

  /// KEYS: lock, wait queue. ARGV: waiter ID, prefix of the wakeup lists.
  static let leaveWaitQueue = RedisScript(
    name: "leaveWaitQueue",
    source: "local arrivals, renewals, waitingPods = KEYS[2], KEYS[3], KEYS[4]\n"
      + RedisWaitQueueScripts.prelude + """
        leave(ARGV[1])
        if redis.call('EXISTS', KEYS[1]) == 0 then wake(ARGV[2], 1) end
        return 1
        """)

  /// Renews and binds the lock.
  ///
  /// It also raises a lagging counter to the fencing token, so that the next token is greater even
  /// if more servers lose their data.
  ///
  /// - KEYS: lock, counter, last holder.
  /// - ARGV: token, Pod UID, value, TTL in ms, counter TTL in ms, fencing token or 0.
  /// - Returns: {1, counter} if extended, {0} if free, or {0, value, TTL} if taken.
  static let extend = RedisScript(
    name: "extend",
    source: ownership + """
      local current = redis.call('GET', KEYS[1])
      if not current then return {0} end
      if not owns(current, ARGV[1], ARGV[2]) then
        return {0, current, redis.call('PTTL', KEYS[1])}
      end
      if current == ARGV[3] then
        redis.call('PEXPIRE', KEYS[1], ARGV[4])
      else
        redis.call('SET', KEYS[1], ARGV[3], 'PX', ARGV[4])
      end
      local counter = tonumber(redis.call('GET', KEYS[2]) or '0') or 0
      if counter < tonumber(ARGV[6]) then
        redis.call('SET', KEYS[2], ARGV[6])
        counter = tonumber(ARGV[6])
      end
      redis.call('PEXPIRE', KEYS[2], ARGV[5])
      redis.call('PEXPIRE', KEYS[3], ARGV[5])
      return {1, counter}
      """)

  /// Raises the counter if the token holds the lock.
  ///
  /// - ARGV: token, minimum counter, counter TTL in ms.
  /// - Returns: The resulting counter, or -1 if the token does not hold the lock.
  static let raiseCounter = RedisScript(
    name: "raiseCounter",
    source: """
      local current = redis.call('GET', KEYS[1])
      if not current or string.match(current, '^%S+') ~= ARGV[1] then return -1 end
      local counter = tonumber(redis.call('GET', KEYS[2]) or '0') or 0
      if counter < tonumber(ARGV[2]) then
        redis.call('SET', KEYS[2], ARGV[2], 'PX', ARGV[3])
        counter = tonumber(ARGV[2])
      end
      return counter
      """)

  /// Copies a lock that has a quorum to a server that lost it or has a stale one.
  ///
  /// The request may arrive after a later grant, which has raised the counter. Its last holder then stays.
  ///
  /// - KEYS: lock, counter, last holder.
  /// - ARGV: value, TTL in ms, counter, counter TTL in ms, stale token or '', last holder or ''.
  /// - Returns: 1, or 0 if the server has any other lock, which is left unchanged.
  static let restore = RedisScript(
    name: "restore",
    source: """
      local current = redis.call('GET', KEYS[1])
      if current and (ARGV[5] == '' or string.match(current, '^%S+') ~= ARGV[5]) then return 0 end
      redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
      if (tonumber(redis.call('GET', KEYS[2]) or '0') or 0) <= tonumber(ARGV[3]) then
        redis.call('SET', KEYS[2], ARGV[3])
        if ARGV[6] ~= '' then redis.call('SET', KEYS[3], ARGV[6], 'PX', ARGV[4]) end
      end
      redis.call('PEXPIRE', KEYS[2], ARGV[4])
      return 1
      """)

  /// Deletes the lock.
  ///
  /// - KEYS: lock, wait queue.
  /// - ARGV: token, Pod UID or '', prefix of the wakeup lists or '' to notify no waiter.
  /// - Returns: 1, or 0 if there was nothing to release.
  static let release = RedisScript(
    name: "release",
    source: "local arrivals, renewals, waitingPods = KEYS[2], KEYS[3], KEYS[4]\n"
      + RedisWaitQueueScripts.prelude + ownership
        + """
        local current = redis.call('GET', KEYS[1])
        if not current or not owns(current, ARGV[1], ARGV[2]) then return 0 end
        redis.call('DEL', KEYS[1])
        if ARGV[3] ~= '' then wake(ARGV[3], 1) end
        return 1
        """)

  /// Returns {value or '', TTL (-2 if free), counter, waiters}. Read-only.
  static let inspect = RedisScript(
    name: "inspect",
    source: "local arrivals, renewals, waitingPods = KEYS[3], KEYS[4], KEYS[5]\n"
      + RedisWaitQueueScripts.prelude + """
        return {
          redis.call('GET', KEYS[1]) or '', redis.call('PTTL', KEYS[1]),
          tonumber(redis.call('GET', KEYS[2]) or '0') or 0, listWaiters()
        }
        """)
}
