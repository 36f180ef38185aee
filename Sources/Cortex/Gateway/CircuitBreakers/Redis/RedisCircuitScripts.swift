import Redis

/// The rules of ``Circuit`` in one atomic step each, by the clock of the server.
///
/// KEYS of all scripts: the circuit (hash: `era`, `opened` and `probe` in milliseconds or empty,
/// `failures` as times, `calls` as `slot:judged:slow`), and the latencies (hash: for each kind of
/// calls the number of its last use and its values; `uses` counts them). Both go away by themselves
/// two days after the last change, which is longer than anything in them counts.
///
/// ARGV of all scripts: the time in milliseconds, empty for the server's own (only tests give one);
/// for how long it is open; the lease of a probe; then those of the script.
///
/// All return {verdict, era, state, wait}: ``Circuit/Answer``.
enum RedisCircuitScripts {
  /// - `keep(field, value, …)` writes what is known, and what else is given.
  /// - `change(at)` opens the circuit at this time, or closes it.
  static let terms = """
    local now = tonumber(ARGV[1])
    if not now then
      local time = redis.call('TIME')
      now = time[1] * 1000 + math.floor(time[2] / 1000)
    end
    local openLength, leaseLength = tonumber(ARGV[2]), tonumber(ARGV[3])
    local known = redis.call('HMGET', KEYS[1], 'era', 'opened', 'probe')
    local era, opened, probe =
      tonumber(known[1] or '') or 0, tonumber(known[2] or ''), tonumber(known[3] or '')
    local life = 172800000
    local function text(number) return number and string.format('%.0f', number) or '' end
    local function keep(...)
      redis.call(
        'HSET', KEYS[1], 'era', text(era), 'opened', text(opened), 'probe', text(probe), ...)
      redis.call('PEXPIRE', KEYS[1], life)
    end
    local function nextEra() era = math.max(era + 1, now) end
    local function change(at)
      nextEra()
      opened, probe = at, nil
      keep('failures', '', 'calls', '')
    end
    local function answer(verdict)
      if not opened then return {verdict, era, 0, 0} end
      local wait = math.min(opened, now) + openLength - now
      if wait > 0 then return {verdict, era, 2, wait} end
      local lease = probe and math.min(probe, now + leaseLength) - now or 0
      return {verdict, era, 1, math.max(lease, 0)}
    end

    """

  /// A closed circuit lets calls through without a write.
  static let admit = RedisScript(
    name: "admit",
    source: terms + """
      if not opened then return answer(1) end
      local latest = now + leaseLength
      if opened > now or (probe and probe > latest) then
        opened = math.min(opened, now)
        probe = probe and math.min(probe, latest)
        keep()
      end
      local standing = answer(0)
      if standing[4] > 0 then return standing end
      nextEra()
      probe = latest
      keep()
      return answer(2)
      """)

  /// ARGV: era.
  static let renew = RedisScript(
    name: "renew",
    source: terms + """
      if not (opened and probe and era == tonumber(ARGV[4])) then return answer(0) end
      probe = now + leaseLength
      keep()
      return answer(1)
      """)

  static let look = RedisScript(name: "look", source: terms + "return answer(0)")

  /// ARGV: era, `success`, `failure` or `abandoned`; then of the rules: length of the window, failures
  /// that open, length of a slot, number of slots, samples at least, share and score of slow calls,
  /// samples and kinds at most; of a success its kind and its latency in milliseconds.
  static let settle = RedisScript(
    name: "settle",
    source: terms + RedisCircuitScripts.judging + """
      if era ~= tonumber(ARGV[4]) or (opened and not probe) then return answer(0) end
      local outcome = ARGV[5]
      if opened then
        if outcome == 'success' then
          judge()
          change(nil)
        elseif outcome == 'failure' then
          change(now)
        else
          nextEra()
          probe = nil
          keep()
        end
      elseif outcome == 'failure' then
        local times = {}
        for time in string.gmatch(redis.call('HGET', KEYS[1], 'failures') or '', '%d+') do
          time = math.min(tonumber(time), now)
          if time > now - tonumber(ARGV[6]) then times[#times + 1] = text(time) end
        end
        times[#times + 1] = text(now)
        if #times >= tonumber(ARGV[7]) then
          change(now)
        else
          keep('failures', table.concat(times, ' '))
        end
      elseif outcome == 'success' then
        local isSlow = judge()
        if isSlow ~= nil then
          local calls, judged, slow = count(isSlow)
          if judged >= minimum and slow > tonumber(ARGV[11]) * judged then
            change(now)
          else
            keep('calls', calls)
          end
        end
      end
      return answer(1)
      """)
}
