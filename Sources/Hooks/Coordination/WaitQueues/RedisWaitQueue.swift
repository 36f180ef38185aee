import Redis

/// The Redis keys of the wait queue of one lock or semaphore.
///
/// Two sorted sets hold the waiters' IDs: `arrivals` by arrival time and `seen` by last renewal,
/// both in microseconds of the server's clock. The hash `names` maps each ID to its
/// ``Holder/text``. An entry that is not renewed for ``Waiter/lifetime`` is removed by the next
/// script that prunes.
struct RedisWaitQueueKeys: Sendable {
  let arrivals: String
  let seen: String
  let names: String
  let wake: String

  /// - Parameter prefix: Ends in a name with a leading underscore. No Kubernetes namespace starts
  ///   with one, so these keys never collide with a lock.
  init(prefix: String, key: NamespacedKey) {
    let start = "\(prefix)/\(key.namespace)/"
    arrivals = "\(start)arrivals/\(key.key)"
    seen = "\(start)seen/\(key.key)"
    names = "\(start)names/\(key.key)"
    wake = "\(start)wake/\(key.key)/"
  }

  /// The keys in the order in which the scripts expect them.
  var all: [String] { [arrivals, seen, names] }

  /// The list on which a waiter blocks until it may be its turn.
  func wake(_ waiter: Waiter) -> String { wake + waiter.id }
}

/// The Lua functions that implement a wait queue, for use in the stores' scripts.
enum RedisWaitQueueScripts {
  /// Expects the locals `arrivals`, `seen` and `names`, and defines:
  ///
  /// - `microseconds()`: The server's time.
  /// - `prune(now)`: Removes expired waiters. Renewals that lie in the future, because the server's
  ///   clock went back, are reset to now.
  /// - `join(id, arrival, holder, now)`: Adds or renews a waiter, at `arrival` unless that is ''.
  ///   Returns the number of waiters ahead and the arrival.
  /// - `leave(id)`: Removes a waiter.
  /// - `wake(prefix, count)`: Notifies the first `count` waiters. Unread notifications expire.
  /// - `waiting()`: The first 1,000 waiters, in order. Read-only.
  /// - `length()`: The number of waiters. Read-only.
  static let prelude = """
    local lifetime = \(Waiter.lifetime.components.seconds) * 1000000
    local function microseconds()
      local time = redis.call('TIME')
      return time[1] * 1000000 + time[2]
    end
    local function prune(now)
      local ahead = redis.call(
        'ZRANGEBYSCORE', seen, '(' .. string.format('%.0f', now), '+inf', 'LIMIT', 0, 1000)
      for _, id in ipairs(ahead) do redis.call('ZADD', seen, now, id) end
      repeat
        local gone = redis.call(
          'ZRANGEBYSCORE', seen, '-inf', '(' .. string.format('%.0f', now - lifetime), 'LIMIT', 0,
          1000)
        if #gone > 0 then
          redis.call('ZREM', arrivals, unpack(gone))
          redis.call('HDEL', names, unpack(gone))
          redis.call('ZREM', seen, unpack(gone))
        end
      until #gone < 1000
    end
    local function join(id, arrival, holder, now)
      if arrival ~= '' then
        redis.call('ZADD', arrivals, arrival, id)
      elseif not redis.call('ZSCORE', arrivals, id) then
        local last = redis.call('ZREVRANGE', arrivals, 0, 0, 'WITHSCORES')
        redis.call('ZADD', arrivals, math.max(now, (last[2] or 0) + 1), id)
      end
      redis.call('ZADD', seen, now, id)
      redis.call('HSETNX', names, id, holder)
      for _, key in ipairs({arrivals, seen, names}) do redis.call('PEXPIRE', key, 60000) end
      return redis.call('ZRANK', arrivals, id), tonumber(redis.call('ZSCORE', arrivals, id))
    end
    local function leave(id)
      redis.call('ZREM', arrivals, id)
      redis.call('HDEL', names, id)
      redis.call('ZREM', seen, id)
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
    local function length()
      if redis.call('EXISTS', arrivals) == 0 then return 0 end
      local now = microseconds()
      return redis.call('ZCOUNT', seen, now - lifetime, now)
    end
    local function waiting()
      local found = {}
      if redis.call('EXISTS', arrivals) == 0 then return found end
      local oldest = microseconds() - lifetime
      for _, id in ipairs(redis.call('ZRANGE', arrivals, 0, 999)) do
        if tonumber(redis.call('ZSCORE', seen, id) or 0) >= oldest then
          found[#found + 1] = redis.call('HGET', names, id) or ''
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
