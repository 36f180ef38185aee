import Redis

/// The circuit breaker's state machine (`Circuit`) in Lua, so that gateway replicas share one
/// breaker through Redis. Each script is atomic and uses the server's clock.
///
/// A half-open circuit admits one trial call, the *probe*, and blocks others until the probe ends
/// or its lease expires. The *epoch* is a version number that grows with each state change; the
/// outcome of a call from an older epoch is ignored.
///
/// KEYS are two hashes, which expire two days after their last change:
/// - The circuit. Field `era` stores the epoch, `opened` the opening time, `probe` the expiry of
///   the probe's lease (both in ms, or empty), and `failures` the times of recent failures. `calls`
///   has one `index:total:slow` item of call counts per slot (a time bucket of the sliding window).
/// - The latencies. Per call kind (model and options), its last use and its recent latencies. Field
///   `uses` is the counter that orders the kinds for LRU eviction.
///
/// ARGV 1 to 3 are the time (empty except in tests), how long the circuit stays open, and the
/// probe's lease duration, all in ms. Every script returns `{decision, epoch, state, wait}`:
/// - decision, the argument of `reply`: 0 rejected, 1 accepted, 2 accepted as the probe.
/// - state: 0 closed, 1 half-open, 2 open.
/// - wait: The ms until the circuit is half-open or the probe's lease expires.
enum RedisCircuitScripts {
  /// Loads the state and defines:
  /// - `save(field, value, …)`: Writes the state and any further fields.
  /// - `transition(at)`: Opens the circuit at the given time, or closes it for `nil`.
  static let prelude = """
    local now = tonumber(ARGV[1])
    if not now then
      local time = redis.call('TIME')
      now = time[1] * 1000 + math.floor(time[2] / 1000)
    end
    local openDuration, leaseDuration = tonumber(ARGV[2]), tonumber(ARGV[3])
    local stored = redis.call('HMGET', KEYS[1], 'era', 'opened', 'probe')
    local epoch, openedAt, probeExpiry =
      tonumber(stored[1] or '') or 0, tonumber(stored[2] or ''), tonumber(stored[3] or '')
    local ttl = 172800000 -- Two days in ms.
    local function text(number) return number and string.format('%.0f', number) or '' end
    local function save(...)
      redis.call(
        'HSET', KEYS[1], 'era', text(epoch), 'opened', text(openedAt),
        'probe', text(probeExpiry), ...)
      redis.call('PEXPIRE', KEYS[1], ttl)
    end
    local function nextEpoch() epoch = math.max(epoch + 1, now) end
    local function transition(at)
      nextEpoch()
      openedAt, probeExpiry = at, nil
      save('failures', '', 'calls', '')
    end
    local function reply(decision)
      if not openedAt then return {decision, epoch, 0, 0} end
      local wait = math.min(openedAt, now) + openDuration - now
      if wait > 0 then return {decision, epoch, 2, wait} end
      local lease = probeExpiry and math.min(probeExpiry, now + leaseDuration) - now or 0
      return {decision, epoch, 1, math.max(lease, 0)}
    end

    """

  /// Defines the latency statistics:
  /// - `classify()`: Stores the call's latency, and returns whether it is slow for its kind, or
  ///   `nil` if there are too few samples. Mirrors `LatencyTable.classify`.
  /// - `count(isSlow)`: Mirrors `CallWindow.count`, and returns the encoded slots and their totals.
  static let statistics = """
    local minimumSamples = tonumber(ARGV[10])

    local function medianAndDeviation(values)
      local sorted = {unpack(values)}
      table.sort(sorted)
      local half = math.floor((#sorted + 1) / 2)
      local median, distance = sorted[half], 0
      -- Walk outward from the median, which yields the distances in order without another sort.
      local low, high = half, half + 1
      for _ = 1, half do
        local left = sorted[low] and median - sorted[low]
        local right = sorted[high] and sorted[high] - median
        if left and (not right or left <= right) then
          distance, low = left, low - 1
        else
          distance, high = right, high + 1
        end
      end
      return median, distance
    end

    local function evictOldest()
      local oldest, least = nil, math.huge
      local all = redis.call('HGETALL', KEYS[2])
      for index = 1, #all, 2 do
        if all[index] ~= 'uses' then
          local used = tonumber(string.match(all[index + 1], '^%d+') or '0')
          if used < least then oldest, least = all[index], used end
        end
      end
      if oldest then redis.call('HDEL', KEYS[2], oldest) end
    end

    local function classify()
      local uses = redis.call('HINCRBY', KEYS[2], 'uses', 1)
      local field = 'kind ' .. ARGV[15]
      local entry = redis.call('HGET', KEYS[2], field)
      if not entry and redis.call('HLEN', KEYS[2]) - 1 >= tonumber(ARGV[14]) then evictOldest() end
      local afterFirst = '^%d+ (.*)$'
      local texts, values = string.match(entry or '', afterFirst) or '', {}
      for value in string.gmatch(texts, '%d+') do values[#values + 1] = tonumber(value) end
      local latency, isSlow = tonumber(ARGV[16]), nil
      if #values > 0 and #values >= minimumSamples then
        local median, deviation = medianAndDeviation(values)
        -- 1.4826 scales the median absolute deviation to a standard deviation. The limit is at
        -- most one hour in ms.
        local unit = math.max(1.4826 * deviation, 0.1 * median, 1)
        local limit = math.min(median + tonumber(ARGV[12]) * unit, 3600000)
        isSlow = latency > limit
        if isSlow then latency = math.floor(limit) end
      end
      texts = texts == '' and text(latency) or texts .. ' ' .. text(latency)
      for _ = tonumber(ARGV[13]), #values do texts = string.match(texts, afterFirst) or '' end
      redis.call('HSET', KEYS[2], field, text(uses) .. ' ' .. texts)
      redis.call('PEXPIRE', KEYS[2], ttl)
      return isSlow
    end

    local function count(isSlow)
      local current = math.floor(now / tonumber(ARGV[8]))
      local stored = redis.call('HGET', KEYS[1], 'calls') or ''
      stored = stored .. ' ' .. text(current) .. ':1:' .. (isSlow and 1 or 0)
      local slots, total, slow = {}, 0, 0
      for index, calls, slowCalls in string.gmatch(stored, '(%d+):(%d+):(%d+)') do
        index, calls, slowCalls = tonumber(index), tonumber(calls), tonumber(slowCalls)
        if index > current - tonumber(ARGV[9]) then
          index = math.min(index, current)
          total, slow = total + calls, slow + slowCalls
          local last = slots[#slots]
          if last and last[1] == index then
            last[2], last[3] = last[2] + calls, last[3] + slowCalls
          else
            slots[#slots + 1] = {index, calls, slowCalls}
          end
        end
      end
      local texts = {}
      for index, slot in ipairs(slots) do
        texts[index] = text(slot[1]) .. ':' .. text(slot[2]) .. ':' .. text(slot[3])
      end
      return table.concat(texts, ' '), total, slow
    end

    """

  /// Decides whether a call may be made. A closed circuit admits calls without a write.
  static let admit = RedisScript(
    name: "admit",
    source: prelude + """
      if not openedAt then return reply(1) end
      local leaseEnd = now + leaseDuration
      if openedAt > now or (probeExpiry and probeExpiry > leaseEnd) then
        openedAt = math.min(openedAt, now)
        probeExpiry = probeExpiry and math.min(probeExpiry, leaseEnd)
        save()
      end
      local status = reply(0)
      if status[4] > 0 then return status end
      nextEpoch()
      probeExpiry = leaseEnd
      save()
      return reply(2)
      """)

  /// Extends the probe's lease. ARGV 4 is the probe's epoch.
  static let renew = RedisScript(
    name: "renew",
    source: prelude + """
      if not (openedAt and probeExpiry and epoch == tonumber(ARGV[4])) then return reply(0) end
      probeExpiry = now + leaseDuration
      save()
      return reply(1)
      """)

  static let currentState = RedisScript(name: "status", source: prelude + "return reply(0)")

  /// Records how a call ended. Further ARGV:
  /// - 4, 5: The call's epoch, and `success`, `failure` or `abandoned`.
  /// - 6, 7: The window length in ms, and the number of failures in it that opens the circuit.
  /// - 8, 9: The slot length in ms, and the number of slots.
  /// - 10, 11: The minimum samples, and the fraction of slow calls above which the circuit opens.
  /// - 12: The z-score above which a latency is slow.
  /// - 13, 14: The maximum latencies per call kind, and the maximum number of kinds.
  /// - 15, 16: For a success, the call's kind and its latency in ms.
  static let report = RedisScript(
    name: "report",
    source: prelude + RedisCircuitScripts.statistics + """
      if epoch ~= tonumber(ARGV[4]) or (openedAt and not probeExpiry) then return reply(0) end
      local outcome = ARGV[5]
      if openedAt then
        if outcome == 'success' then
          classify()
          transition(nil)
        elseif outcome == 'failure' then
          transition(now)
        else
          nextEpoch()
          probeExpiry = nil
          save()
        end
      elseif outcome == 'failure' then
        local times = {}
        for time in string.gmatch(redis.call('HGET', KEYS[1], 'failures') or '', '%d+') do
          time = math.min(tonumber(time), now)
          if time > now - tonumber(ARGV[6]) then times[#times + 1] = text(time) end
        end
        times[#times + 1] = text(now)
        if #times >= tonumber(ARGV[7]) then
          transition(now)
        else
          save('failures', table.concat(times, ' '))
        end
      elseif outcome == 'success' then
        local isSlow = classify()
        if isSlow ~= nil then
          local calls, total, slow = count(isSlow)
          if total >= minimumSamples and slow > tonumber(ARGV[11]) * total then
            transition(now)
          else
            save('calls', calls)
          end
        end
      end
      return reply(1)
      """)
}
