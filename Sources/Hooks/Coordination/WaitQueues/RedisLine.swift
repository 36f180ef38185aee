import Redis

/// The line of those who wait for one key, on one Redis server.
///
/// Two sorted sets have the same members, the waiters' ids: `line` by when they came and `seen` by when
/// they were last heard of, both in microseconds of the server's clock. The hash `names` says who they
/// are (``Holder/text``). Whoever is not heard of for ``Waiter/lifetime`` is taken out by the next who
/// looks. A waiter listens on a list of its own, which starts with `wake`.
struct RedisLineKeys: Sendable {
  let line: String
  let seen: String
  let names: String
  let wake: String

  /// - Parameter prefix: begins with an underscore, which no Kubernetes namespace does, so that these
  ///   never meet a lock. All of a namespace begin with it and the namespace.
  init(prefix: String, key: NamespacedKey) {
    let start = "\(prefix)/\(key.namespace)/"
    line = "\(start)arrivals/\(key.key)"
    seen = "\(start)seen/\(key.key)"
    names = "\(start)names/\(key.key)"
    wake = "\(start)wake/\(key.key)/"
  }

  /// In the order in which ``RedisLineScripts/terms`` wants them.
  var all: [String] { [line, seen, names] }

  /// Where a waiter learns that it may be its turn.
  func wake(_ waiter: Waiter) -> String { wake + waiter.id }
}

enum RedisLineScripts {
  /// Expects the locals `line`, `seen` and `names`.
  ///
  /// - `moment()`: the server's time in microseconds.
  /// - `prune(now)`: takes out who was not heard of. After the server's clock has gone back, who was heard
  ///   of in the future counts as heard of now.
  /// - `join(id, arrival, holder, now)`: a place for who comes, the same for who is there, the stated
  ///   one where `arrival` is not ''. Returns how many are in front, and the arrival.
  /// - `leave(id)`: gives a place up.
  /// - `wake(prefix, count)`: tells the first of the line. What nobody listens for goes away.
  /// - `waiting()`: who waits, the first first, a thousand at most. Changes nothing.
  /// - `length()`: how many wait. Changes nothing.
  static let terms = """
    local lifetime = \(Waiter.lifetime.components.seconds) * 1000000
    local function moment()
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
          redis.call('ZREM', line, unpack(gone))
          redis.call('HDEL', names, unpack(gone))
          redis.call('ZREM', seen, unpack(gone))
        end
      until #gone < 1000
    end
    local function join(id, arrival, holder, now)
      if arrival ~= '' then
        redis.call('ZADD', line, arrival, id)
      elseif not redis.call('ZSCORE', line, id) then
        local last = redis.call('ZREVRANGE', line, 0, 0, 'WITHSCORES')
        redis.call('ZADD', line, math.max(now, (last[2] or 0) + 1), id)
      end
      redis.call('ZADD', seen, now, id)
      redis.call('HSETNX', names, id, holder)
      for _, key in ipairs({line, seen, names}) do redis.call('PEXPIRE', key, 60000) end
      return redis.call('ZRANK', line, id), tonumber(redis.call('ZSCORE', line, id))
    end
    local function leave(id)
      redis.call('ZREM', line, id)
      redis.call('HDEL', names, id)
      redis.call('ZREM', seen, id)
    end
    local function wake(prefix, count)
      if redis.call('EXISTS', line) == 0 then return end
      prune(moment())
      for _, id in ipairs(redis.call('ZRANGE', line, 0, count - 1)) do
        redis.call('DEL', prefix .. id)
        redis.call('RPUSH', prefix .. id, 1)
        redis.call('PEXPIRE', prefix .. id, 5000)
      end
    end
    local function length()
      if redis.call('EXISTS', line) == 0 then return 0 end
      local now = moment()
      return redis.call('ZCOUNT', seen, now - lifetime, now)
    end
    local function waiting()
      local found = {}
      if redis.call('EXISTS', line) == 0 then return found end
      local oldest = moment() - lifetime
      for _, id in ipairs(redis.call('ZRANGE', line, 0, 999)) do
        if tonumber(redis.call('ZSCORE', seen, id) or 0) >= oldest then
          found[#found + 1] = redis.call('HGET', names, id) or ''
        end
      end
      return found
    end

    """
}

extension Place {
  /// As scripts return it.
  init(ahead: RESPValue, arrival: RESPValue?) {
    self.init(
      ahead: Int(ahead.integer ?? 0), arrival: UInt64(clamping: arrival?.integer ?? 0))
  }
}

extension RESPValue {
  /// Those in an array of ``Holder/text``.
  var holders: [Holder] {
    (array ?? []).compactMap { $0.string.flatMap(Holder.init(parsing:)) }
  }
}
