import Redis

/// The sliding-window rate limiter for one user's LLM tokens (`TokenWindow`), in Lua for Redis.
/// Each script is atomic, uses the server's clock, and has a cost that does not grow with past
/// requests.
///
/// `admit` reserves a request's estimated tokens in a *hold*. `settle` charges the real usage to
/// the current time bucket and releases the hold. KEYS are a hash of tokens by bucket number, a
/// hash of holds (`"tokens charged"`) by reservation ID, and a sorted set of those IDs by expiry.
///
/// ARGV 1 to 4 are the interval and bucket length in ms, the limit, and the reservation ID. Both
/// scripts return: decision, used, held, ms until one token fits (or -1), ms until reset, ms until
/// the request fits (or -1), charged, expiry of the hold, and generation of the holds. These are
/// packed into one string of big-endian doubles, which is cheaper to read than an array.
struct BudgetScripts: Sendable {
  /// ARGV 5 to 8: the tokens to hold, the hold duration in ms, the maximum number of holds, and the
  /// tokens that must be free.
  /// The decision is 1 (admitted), 0 (exhausted), -1 (too large) or -2 (too many in flight).
  let admit: RedisScript
  /// ARGV 5 to 10: the tokens used, the tokens already charged, the hold's expiry, ms to keep the
  /// remainder (or -1), the hold's generation, and the tombstone's TTL in ms. The decision is
  /// always 1. Further KEYS and ARGV are for `RedisSpendLedger.recording`.
  let settle: RedisScript

  static let atServerTime = BudgetScripts(
    clock: """
      local time = redis.call('TIME')
      local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)

      """)

  /// - Parameter clock: Lua code that defines `now`, in ms.
  init(clock: String) {
    let prelude = clock + Self.prelude + Self.expiring + Self.helpers
    admit = RedisScript(name: "admit", source: prelude + Self.admitting)
    settle = RedisScript(
      name: "settle", source: prelude + RedisSpendLedger.recording + Self.settling)
  }

  /// Loads the state and defines:
  /// - `text(number)`: Formats an integer without Lua's rounding.
  /// - `used`, `first`, `last`: The sum and the range of the buckets. They are stored, so that most
  ///   calls need to read only the current `bucket`.
  /// - `held`, `ownHold`: The total of all holds, and this request's hold.
  /// - `generation`: A random ID of the holds hash, which reveals data loss; `nil` without holds.
  private static let prelude = """
    local usage, holds, expiries = KEYS[1], KEYS[2], KEYS[3]
    local interval, bucketLength = tonumber(ARGV[1]), tonumber(ARGV[2])
    local limit, id = tonumber(ARGV[3]), ARGV[4]
    local current = math.floor(now / bucketLength)
    local function text(number) return string.format('%.0f', number) end
    local function expiry(number) return (number + 1) * bucketLength + interval end
    local stored = redis.call('HMGET', usage, 'used', 'first', 'last', text(current))
    local used, bucket = tonumber(stored[1] or '0'), tonumber(stored[4] or '0')
    local first, last = tonumber(stored[2]), tonumber(stored[3])
    stored = redis.call('HMGET', holds, 'held', id, 'generation')
    local held, ownHold, generation = tonumber(stored[1] or '0'), stored[2], tonumber(stored[3])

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
          local tokens, charged = string.match(hold or '', '^(%d+) (%d+)$')
          if tokens then released = released + math.max(0, tokens - charged) end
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
      held, ownHold, generation = 0, false, nil
    end

    """

  /// Defines:
  /// - `hold(ownHold, ttl)`: Stores the request's hold and `held`. Both keys get the same expiry,
  ///   at most a minute after that of the longest hold.
  /// - `waitFor(tokens)`: The ms until the tokens fit, ignoring holds; -1 means never.
  private static let helpers = """
    local function hold(ownHold, ttl)
      redis.call('ZADD', expiries, text(now + ttl), id)
      redis.call('HSET', holds, id, ownHold, 'held', text(held))
      if inFlight == 0 or not generation or redis.call('PTTL', expiries) < ttl then
        redis.call('PEXPIRE', expiries, text(ttl + 60000))
        redis.call('PEXPIRE', holds, text(ttl + 60000))
      end
      if not generation then
        -- Derived from the random ID. A timestamp could repeat if the clock is set back.
        generation = tonumber(string.sub(id, 1, 12), 16)
        redis.call('HSET', holds, 'generation', text(generation))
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
    local function reply(decision, tokens, charged, expiresAt)
      local latest, reset = last, 0
      if held > 0 then latest = current end
      if latest then reset = expiry(latest) - now end
      local oneTokenWait = waitFor(1)
      local wait = oneTokenWait
      if tokens ~= 1 then wait = waitFor(tokens) end
      return struct.pack(
        '>ddddddddd', decision, used, held, oneTokenWait, reset, wait, charged, expiresAt,
        generation or 0)
    end

    """

  private static let admitting = """
    local tokens, ttl, required = tonumber(ARGV[5]), tonumber(ARGV[6]), tonumber(ARGV[8])
    -- The admission arrived after its own settlement; the caller has already timed out.
    if ownHold then return reply(1, 1, 0, 0) end
    if required > limit then return reply(-1, required, 0, 0) end
    if inFlight >= tonumber(ARGV[7]) then return reply(-2, required, 0, 0) end
    if used + held + required > limit then return reply(0, required, 0, 0) end
    held = held + tokens
    hold(text(tokens) .. ' 0', ttl)
    return reply(1, 1, 0, now + ttl)
    """

  private static let settling = """
    local amount, priorCharge = tonumber(ARGV[5]), tonumber(ARGV[6])
    local expiresAt, ttl = tonumber(ARGV[7]), tonumber(ARGV[8])
    local tombstone = tonumber(ARGV[10])
    local function book(tokens)
      if (tokens > 0 or KEYS[4]) and record(tokens) then charge(tokens) end
    end
    if not ownHold and tombstone > 0 then ownHold = '0 ' .. text(priorCharge) end
    if not ownHold then
      -- Charge if the hold expired or the server lost it. Otherwise this is a repetition.
      if now >= expiresAt or generation ~= tonumber(ARGV[9]) then book(amount - priorCharge) end
      return reply(1, 1, math.max(priorCharge, amount), 0)
    end
    local tokens, charged = string.match(ownHold, '^(%d+) (%d+)$')
    local before = math.max(0, tokens - charged)
    local sum = math.max(charged, amount)
    expiresAt, held = 0, held - before
    if ttl >= 0 then
      expiresAt, held = now + ttl, held + math.max(0, tokens - sum)
      hold(tokens .. ' ' .. text(sum), ttl)
    elseif tombstone > 0 and (tokens == '0' or sum > 0) then
      -- Leave a tombstone: the admission may still arrive, and this settlement may be repeated.
      hold('0 ' .. text(sum), tombstone)
    else
      redis.call('ZREM', expiries, id)
      redis.call('HDEL', holds, id)
      redis.call('HSET', holds, 'held', text(held))
    end
    book(amount - charged)
    return reply(1, 1, sum, expiresAt)
    """
}
