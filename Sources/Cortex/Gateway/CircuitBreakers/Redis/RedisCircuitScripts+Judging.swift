extension RedisCircuitScripts {
  /// - `middles(values)`: the median, and the median absolute deviation.
  /// - `judge()` is ``LatencyTable/judge(_:of:_:)``: nil, if too few are known.
  /// - `count(isSlow)` is ``CallWindow/count(isSlow:at:slotLength:)``: the new text, and the totals.
  static let judging = """
    local minimum = tonumber(ARGV[10])

    local function middles(values)
      local sorted = {unpack(values)}
      table.sort(sorted)
      local half = math.floor((#sorted + 1) / 2)
      local median, distance = sorted[half], 0
      -- From the median outwards, so that the distances come in order without another sort.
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

    local function makeRoom()
      local oldest, least = nil, math.huge
      local all = redis.call('HGETALL', KEYS[2])
      for place = 1, #all, 2 do
        if all[place] ~= 'uses' then
          local used = tonumber(string.match(all[place + 1], '^%d+') or '0')
          if used < least then oldest, least = all[place], used end
        end
      end
      if oldest then redis.call('HDEL', KEYS[2], oldest) end
    end

    local function judge()
      local uses = redis.call('HINCRBY', KEYS[2], 'uses', 1)
      local field = 'kind ' .. ARGV[15]
      local entry = redis.call('HGET', KEYS[2], field)
      if not entry and redis.call('HLEN', KEYS[2]) - 1 >= tonumber(ARGV[14]) then makeRoom() end
      local behind = '^%d+ (.*)$'
      local texts, values = string.match(entry or '', behind) or '', {}
      for value in string.gmatch(texts, '%d+') do values[#values + 1] = tonumber(value) end
      local latency, isSlow = tonumber(ARGV[16]), nil
      if #values > 0 and #values >= minimum then
        local median, deviation = middles(values)
        local unit = math.max(1.4826 * deviation, 0.1 * median, 1)
        local limit = math.min(median + tonumber(ARGV[12]) * unit, 3600000)
        isSlow = latency > limit
        if isSlow then latency = math.floor(limit) end
      end
      texts = texts == '' and text(latency) or texts .. ' ' .. text(latency)
      for _ = tonumber(ARGV[13]), #values do texts = string.match(texts, behind) or '' end
      redis.call('HSET', KEYS[2], field, text(uses) .. ' ' .. texts)
      redis.call('PEXPIRE', KEYS[2], life)
      return isSlow
    end

    local function count(isSlow)
      local current = math.floor(now / tonumber(ARGV[8]))
      local known = redis.call('HGET', KEYS[1], 'calls') or ''
      known = known .. ' ' .. text(current) .. ':1:' .. (isSlow and 1 or 0)
      local slots, judged, slow = {}, 0, 0
      for index, some, few in string.gmatch(known, '(%d+):(%d+):(%d+)') do
        index, some, few = tonumber(index), tonumber(some), tonumber(few)
        if index > current - tonumber(ARGV[9]) then
          index = math.min(index, current)
          judged, slow = judged + some, slow + few
          local last = slots[#slots]
          if last and last[1] == index then
            last[2], last[3] = last[2] + some, last[3] + few
          else
            slots[#slots + 1] = {index, some, few}
          end
        end
      end
      local texts = {}
      for place, slot in ipairs(slots) do
        texts[place] = text(slot[1]) .. ':' .. text(slot[2]) .. ':' .. text(slot[3])
      end
      return table.concat(texts, ' '), judged, slow
    end

    """
}
