import Redis

/// The Lua functions that implement a wait queue, for the lock and semaphore scripts.
///
/// Ranges are read 1,000 at a time. An unused queue expires after 60 s, a notification after 5 s.
enum RedisWaitQueueScripts {
  /// Expects the locals `arrivals`, `renewals` and `waitingPods`, and defines:
  ///
  /// - `microseconds()`: The server's time.
  /// - `prune(now)`: Removes expired waiters. Renewals that lie in the future, because the server's
  ///   clock went back, are reset to now.
  /// - `join(id, arrival, pod, now)`: Adds or renews a waiter, at `arrival` unless that is ''.
  ///   Returns the number of waiters ahead and the arrival.
  /// - `leave(id)`: Removes a waiter.
  /// - `wake(prefix, count)`: Notifies the first `count` waiters. Unread notifications expire.
  /// - `listWaiters()`: The first 1,000 waiters, in order. Read-only.
  /// - `countWaiters()`: The number of waiters. Read-only.
  static let prelude = """
    local waiterTTL = \(Waiter.lifetime.components.seconds) * 1000000
    local function microseconds()
      local time = redis.call('TIME')
      return time[1] * 1000000 + time[2]
    end
    local function prune(now)
      local future = redis.call(
        'ZRANGEBYSCORE', renewals, '(' .. string.format('%.0f', now), '+inf', 'LIMIT', 0, 1000)
      for _, id in ipairs(future) do redis.call('ZADD', renewals, now, id) end
      repeat
        local expired = redis.call(
          'ZRANGEBYSCORE', renewals, '-inf', '(' .. string.format('%.0f', now - waiterTTL),
          'LIMIT', 0, 1000)
        if #expired > 0 then
          redis.call('ZREM', arrivals, unpack(expired))
          redis.call('HDEL', waitingPods, unpack(expired))
          redis.call('ZREM', renewals, unpack(expired))
        end
      until #expired < 1000
    end
    local function join(id, arrival, pod, now)
      if arrival ~= '' then
        redis.call('ZADD', arrivals, arrival, id)
      elseif not redis.call('ZSCORE', arrivals, id) then
        local last = redis.call('ZREVRANGE', arrivals, 0, 0, 'WITHSCORES')
        redis.call('ZADD', arrivals, math.max(now, (last[2] or 0) + 1), id)
      end
      redis.call('ZADD', renewals, now, id)
      redis.call('HSETNX', waitingPods, id, pod)
      for _, key in ipairs({arrivals, renewals, waitingPods}) do
        redis.call('PEXPIRE', key, 60000)
      end
      return redis.call('ZRANK', arrivals, id), tonumber(redis.call('ZSCORE', arrivals, id))
    end
    local function leave(id)
      redis.call('ZREM', arrivals, id)
      redis.call('HDEL', waitingPods, id)
      redis.call('ZREM', renewals, id)
    end
    local function wake(prefix, count)
      if redis.call('EXISTS', arrivals) == 0 then return end
      prune(microseconds())
      for _, id in ipairs(redis.call('ZRANGE', arrivals, 0, count - 1)) do
        redis.call('DEL', prefix .. id)
        redis.call('RPUSH', prefix .. id, 1)
        redis.call('PEXPIRE', prefix .. id, 5000)
      end
    end
    local function countWaiters()
      if redis.call('EXISTS', arrivals) == 0 then return 0 end
      local now = microseconds()
      return redis.call('ZCOUNT', renewals, now - waiterTTL, now)
    end
    local function listWaiters()
      local found = {}
      if redis.call('EXISTS', arrivals) == 0 then return found end
      local oldest = microseconds() - waiterTTL
      for _, id in ipairs(redis.call('ZRANGE', arrivals, 0, 999)) do
        if tonumber(redis.call('ZSCORE', renewals, id) or 0) >= oldest then
          found[#found + 1] = redis.call('HGET', waitingPods, id) or ''
        end
      end
      return found
    end

    """
}

extension QueuePosition {
  /// Decodes the position that a script returned.
  init(ahead: RESPValue, arrival: RESPValue?) {
    self.init(
      ahead: Int(ahead.integer ?? 0), arrival: UInt64(clamping: arrival?.integer ?? 0))
  }
}

extension RESPValue {
  /// Decodes an array of ``Holder/text``.
  var holders: [Holder] {
    (array ?? []).compactMap { $0.string.flatMap(Holder.init(parsing:)) }
  }
}
