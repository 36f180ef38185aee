import Redis

/// The sliding-window rate limiter for one user's LLM tokens (`TokenWindow`), in Lua for Redis.
/// Each script is atomic, uses the server's clock, and has a cost that does not grow with past
/// requests.
///
/// `admit` reserves a request's estimated tokens in a *hold*. `settle` charges the real usage to
/// the current time bucket and releases the hold. KEYS 1 to 3 are ``BudgetKeys/all``. KEYS 4 is the
/// reservation's *receipt*, which exists if it is settled and another command for it may arrive.
///
/// ARGV 1 to 4 are the interval and bucket length in ms, the limit, and the reservation ID. The last
/// is the known total, to which a lower one is raised first. All scripts return: decision, used, held,
/// ms until reset, ms until a refused request fits (or -1), and 1 if the total was raised. These are
/// packed into one string of big-endian doubles, which is cheaper to read than an array.
struct BudgetScripts: Sendable {
  /// ARGV 5 to 11: the tokens to hold, the hold duration in ms, the maximum number of holds, the
  /// tokens that must be free, the worst case, the rest of shared budgets, and the parallel requests.
  /// The decision is 1 (admitted) or 0 (refused).
  let admit: RedisScript
  /// ARGV 5: the hold duration in ms.
  let renew: RedisScript
  /// ARGV 5 and 6: the tokens used, and how long to keep a receipt in ms, or 0 for none. Further
  /// KEYS and ARGV are for `RedisSpendLedger.recording`.
  let settle: RedisScript
  /// ARGV 5: the total of another budget, which is added to this one. KEYS 4 keeps how much of it has
  /// been added, so that a repetition adds only what is new.
  let merge: RedisScript

  static let atServerTime = BudgetScripts(
    clock: """
      local time = redis.call('TIME')
      local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)

      """)

  /// - Parameter clock: Lua code that defines `now`, in ms.
  init(clock: String) {
    let prelude = clock + Self.prelude + Self.expiring + Self.raising + Self.helpers
    admit = RedisScript(name: "admit", source: prelude + Self.admitting)
    renew = RedisScript(name: "renew", source: prelude + Self.renewing)
    settle = RedisScript(
      name: "settle", source: prelude + RedisSpendLedger.recording + Self.settling)
    merge = RedisScript(name: "merge", source: prelude + Self.merging)
  }

  /// Loads the state and defines:
  /// - `text(number)`: Formats an integer without Lua's rounding.
  /// - `used`, `first`, `last`: The sum and the range of the buckets. They are stored, so that most
  ///   calls need to read only the current `bucket`.
  /// - `held`, `ownHold`: The total of all holds, and this request's hold.
  private static let prelude = """
    local usage, holds, expiries, receipt = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
    local interval, bucketLength = tonumber(ARGV[1]), tonumber(ARGV[2])
    local limit, id = tonumber(ARGV[3]), ARGV[4]
    local current = math.floor(now / bucketLength)
    local function text(number) return string.format('%.0f', number) end
    local function expiry(number) return (number + 1) * bucketLength + interval end
    local stored = redis.call('HMGET', usage, 'used', 'first', 'last', text(current))
    local used, bucket = tonumber(stored[1] or '0'), tonumber(stored[4] or '0')
    local first, last = tonumber(stored[2]), tonumber(stored[3])
    stored = redis.call('HMGET', holds, 'held', id)
    local function size(hold) return hold and tonumber(string.match(hold, '^%d+')) end
    local held, ownHold = tonumber(stored[1] or '0'), size(stored[2])

    """

  /// Removes expired buckets and holds, and defines `charge(tokens)`, which adds to the current
  /// bucket.
  ///
  /// Buckets in the future were written before the server's clock was set back. They are moved to
  /// the present, so that they do not count for longer than the interval.
  private static let expiring = """
    local function charge(tokens)
      if tokens <= 0 then return end
      used, bucket = used + tokens, bucket + tokens
      if last == current then
        redis.call('HSET', usage, text(current), text(bucket), 'used', text(used))
      else
        first, last = first or current, current
        redis.call(
          'HSET', usage, text(current), text(bucket), 'used', text(used), 'first', text(first),
          'last', text(last))
        -- Outlasts every token that this bucket can receive.
        redis.call('PEXPIRE', usage, text(interval + 2 * bucketLength))
      end
    end
    if last and (last > current or expiry(first) <= now) then
      local expired, future, fields = {}, 0, redis.call('HGETALL', usage)
      used, first, last = 0, nil, nil
      for index = 1, #fields, 2 do
        local number, tokens = tonumber(fields[index]), tonumber(fields[index + 1])
        if number and number > current then
          future = future + tokens
          expired[#expired + 1] = fields[index]
        elseif number and expiry(number) <= now then
          expired[#expired + 1] = fields[index]
        elseif number then
          used = used + tokens
          first, last = math.min(first or number, number), math.max(last or number, number)
        end
      end
      if first then
        if #expired > 0 then redis.call('HDEL', usage, unpack(expired)) end
        redis.call(
          'HSET', usage, 'used', text(used), 'first', text(first), 'last', text(last))
      else
        redis.call('DEL', usage)
      end
      charge(future)
    end
    -- Release expired holds, 1000 at a time because `unpack` has a size limit.
    repeat
      local ended = redis.call('ZRANGEBYSCORE', expiries, '-inf', text(now), 'LIMIT', 0, 1000)
      if #ended > 0 then
        local released = 0
        for index, hold in ipairs(redis.call('HMGET', holds, unpack(ended))) do
          released = released + (size(hold) or 0)
          if ended[index] == id then ownHold = false end
        end
        -- Delete first: once a script has written, Redis no longer rejects its commands for OOM.
        redis.call('ZREM', expiries, unpack(ended))
        redis.call('HDEL', holds, unpack(ended))
        if released > 0 then held = redis.call('HINCRBY', holds, 'held', text(-released)) end
      end
    until #ended < 1000
    local inFlight = redis.call('ZCARD', expiries)
    if held ~= 0 and inFlight == 0 then
      -- One of the keys was evicted or deleted.
      redis.call('DEL', holds)
      held, ownHold = 0, false
    end

    """

  /// Raises the total to the known one. Any number of replicas can do so without counting anything twice.
  private static let raising = """
    local missing = tonumber(ARGV[#ARGV]) - used
    charge(missing)

    """

  /// Defines:
  /// - `hold(tokens, ttl)`: Stores the request's hold and `held`. Both keys get the same expiry,
  ///   at most a minute after that of the longest hold.
  /// - `waitFor(tokens)`: The ms until the tokens fit, ignoring holds; -1 means never.
  private static let helpers = """
    local function hold(tokens, ttl)
      redis.call('ZADD', expiries, text(now + ttl), id)
      -- Replicas of earlier versions expect the second number.
      redis.call('HSET', holds, id, text(tokens) .. ' 0', 'held', text(held))
      if inFlight == 0 or redis.call('PTTL', holds) < ttl then
        redis.call('PEXPIRE', expiries, text(ttl + 60000))
        redis.call('PEXPIRE', holds, text(ttl + 60000))
      end
    end
    local function waitFor(tokens)
      if tokens > limit then return -1 end
      local stillUsed = used
      if stillUsed + tokens <= limit then return 0 end
      for number = first, last do
        stillUsed = stillUsed - tonumber(redis.call('HGET', usage, text(number)) or '0')
        if stillUsed + tokens <= limit then return expiry(number) - now end
      end
      return 0
    end
    local function reply(decision, wait)
      local latest, reset = last, 0
      if held > 0 then latest = current end
      if latest then reset = expiry(latest) - now end
      return struct.pack('>dddddd', decision, used, held, reset, wait, missing > 0 and 1 or 0)
    end

    """

  private static let admitting = """
    local tokens, required = tonumber(ARGV[5]), tonumber(ARGV[8])
    -- The admission arrived after its own settlement; the caller has already timed out.
    if ownHold or redis.call('EXISTS', receipt) == 1 then return reply(1, 0) end
    local rest = math.min(limit - used, tonumber(ARGV[10]))
    if inFlight >= tonumber(ARGV[7]) or held + required > rest then
      return reply(0, waitFor(required))
    end
    local share = math.ceil(rest / tonumber(ARGV[11]))
    tokens = math.max(tokens, math.min(tonumber(ARGV[9]), share))
    held = held + tokens
    hold(tokens, tonumber(ARGV[6]))
    return reply(1, 0)
    """

  private static let renewing = """
    if ownHold then hold(ownHold, tonumber(ARGV[5])) end
    return reply(1, 0)
    """

  private static let merging = """
    local added = tonumber(ARGV[5]) - tonumber(redis.call('GET', receipt) or '0')
    if added > 0 then
      redis.call('SET', receipt, ARGV[5], 'PX', text(2 * interval))
      charge(added)
    end
    return reply(1, 0)
    """

  private static let settling = """
    if ownHold then
      held = held - ownHold
      redis.call('ZREM', expiries, id)
      redis.call('HDEL', holds, id)
      redis.call('HSET', holds, 'held', text(held))
    end
    if ARGV[6] ~= '0' and redis.call('SET', receipt, 1, 'NX', 'PX', ARGV[6]) then
      record(tonumber(ARGV[5]))
      charge(tonumber(ARGV[5]))
    end
    return reply(1, 0)
    """
}
