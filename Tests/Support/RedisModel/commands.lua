-- The Redis commands that the hooks' scripts use, with the replies that a script sees in RESP2.
-- RedisModelTests compares them with a real server. Keys of the wrong type are not detected.

-- The data is small, so the collector would otherwise run all the time.
collectgarbage('setpause', 400)

local values, expiries = {}, {}
-- The server's time of day.
local microseconds = 0
local ok = {ok = 'OK'}
local commands = {}

local function milliseconds() return math.floor(microseconds / 1000) end

local function delete(key) values[key], expiries[key] = nil, nil end

local function find(key)
  if expiries[key] and expiries[key] < milliseconds() then delete(key) end
  return values[key]
end

local function findOrCreate(key)
  values[key] = find(key) or {}
  return values[key]
end

-- Redis keeps no empty list, hash or sorted set.
local function deleteIfEmpty(key)
  if values[key] and next(values[key]) == nil then delete(key) end
end

local function number(text)
  return assert(tonumber(text), 'ERR value is not a number')
end

local function integer(text)
  assert(string.find(text, '^%-?%d+$'), 'ERR value is not an integer or out of range')
  return tonumber(text)
end

local function format(value)
  return string.format(value % 1 == 0 and '%d' or '%.17g', value)
end

local function count(collection)
  local total = 0
  for _ in pairs(collection or {}) do total = total + 1 end
  return total
end

-- The elements from one zero-based index to another. A negative index counts from the end.
local function slice(list, first, last)
  first, last = integer(first), integer(last)
  if first < 0 then first = math.max(0, #list + first) end
  if last < 0 then last = #list + last end
  return {unpack(list, first + 1, math.min(last + 1, #list))}
end

-- Keys and strings

function commands.TIME()
  return {format(math.floor(microseconds / 1e6)), format(microseconds % 1e6)}
end

-- The server was never a replica, and has been up for long.
function commands.INFO()
  return 'run_id:1\r\nuptime_in_seconds:1000000\r\nmaster_replid2:' .. string.rep('0', 40) .. '\r\n'
end

function commands.EXISTS(key) return find(key) and 1 or 0 end

-- Returns all keys at once. The pattern knows only `*`, and the type only tells strings from the rest.
function commands.SCAN(_, _, glob, _, kind)
  local pattern = '^' .. glob:gsub('[^%w*]', '%%%0'):gsub('%*', '.*') .. '$'
  local keys = {}
  for key in pairs(values) do
    local value = find(key)
    if value and key:find(pattern) and (type(value) == 'string') == (kind == 'string') then keys[#keys + 1] = key end
  end
  table.sort(keys)
  return {'0', keys}
end

function commands.DEL(key)
  local existed = commands.EXISTS(key)
  delete(key)
  return existed
end

function commands.PEXPIRE(key, ttl)
  ttl = integer(ttl)
  if not find(key) then return 0 end
  if ttl > 0 then expiries[key] = milliseconds() + ttl else delete(key) end
  return 1
end

function commands.EXPIRE(key, ttl) return commands.PEXPIRE(key, format(integer(ttl) * 1000)) end

function commands.PTTL(key)
  if not find(key) then return -2 end
  return expiries[key] and expiries[key] - milliseconds() or -1
end

function commands.GET(key) return find(key) or false end

function commands.SET(key, value, option, ttl)
  assert(not option or option == 'PX' and integer(ttl) > 0, 'ERR invalid expire time')
  values[key], expiries[key] = value, option and milliseconds() + integer(ttl)
  return ok
end

function commands.INCR(key)
  values[key] = format(integer(find(key) or '0') + 1)
  return tonumber(values[key])
end

-- Lists

function commands.LLEN(key) return #(find(key) or {}) end

function commands.RPUSH(key, ...)
  local list = findOrCreate(key)
  for _, element in ipairs({...}) do list[#list + 1] = element end
  return #list
end

function commands.LPOP(key)
  local element = table.remove(find(key) or {}, 1)
  deleteIfEmpty(key)
  return element or false
end

function commands.LTRIM(key, first, last)
  values[key] = slice(find(key) or {}, first, last)
  deleteIfEmpty(key)
  return ok
end

-- Hashes

function commands.HGET(key, field) return (find(key) or {})[field] or false end

function commands.HMGET(key, ...)
  local found = {}
  for index, field in ipairs({...}) do found[index] = commands.HGET(key, field) end
  return found
end

function commands.HSET(key, field, value)
  local hash = findOrCreate(key)
  local added = hash[field] and 0 or 1
  hash[field] = value
  return added
end

function commands.HSETNX(key, field, value)
  return commands.HGET(key, field) and 0 or commands.HSET(key, field, value)
end

function commands.HINCRBY(key, field, increment)
  local sum = integer(commands.HGET(key, field) or '0') + integer(increment)
  commands.HSET(key, field, format(sum))
  return sum
end

function commands.HDEL(key, ...)
  local hash, removed = find(key) or {}, 0
  for _, field in ipairs({...}) do
    if hash[field] then hash[field], removed = nil, removed + 1 end
  end
  deleteIfEmpty(key)
  return removed
end

function commands.HLEN(key) return count(find(key)) end

function commands.HKEYS(key)
  local fields = {}
  for field in pairs(find(key) or {}) do fields[#fields + 1] = field end
  table.sort(fields)
  return fields
end

-- Sorted sets, which are stored like hashes: from member to score

commands.ZREM, commands.ZCARD = commands.HDEL, commands.HLEN

local function ranked(key, isReversed)
  local scores, members = find(key) or {}, {}
  for member in pairs(scores) do members[#members + 1] = member end
  table.sort(members, function(left, right)
    if isReversed then left, right = right, left end
    if scores[left] ~= scores[right] then return scores[left] < scores[right] end
    return left < right
  end)
  return members
end

-- A bound that starts with '(' is exclusive.
local function between(key, low, high, isReversed)
  local excludesLow, minimum = string.match(low, '^(%(?)(.*)')
  local excludesHigh, maximum = string.match(high, '^(%(?)(.*)')
  minimum, maximum = number(minimum), number(maximum)
  local members = {}
  for _, member in ipairs(ranked(key, isReversed)) do
    local score = values[key][member]
    if (score > minimum or score == minimum and excludesLow == '')
      and (score < maximum or score == maximum and excludesHigh == '') then
      members[#members + 1] = member
    end
  end
  return members
end

-- Applies the options WITHSCORES and LIMIT, which must come in this order.
local function page(key, members, ...)
  local withScores = ... == 'WITHSCORES'
  local option, offset, limit = select(withScores and 2 or 1, ...)
  if option then
    assert(option == 'LIMIT', 'ERR syntax error')
    members = {unpack(members, integer(offset) + 1, math.min(#members, offset + integer(limit)))}
  end
  if not withScores then return members end
  local reply = {}
  for index, member in ipairs(members) do
    reply[2 * index - 1], reply[2 * index] = member, format(values[key][member])
  end
  return reply
end

function commands.ZADD(key, ...)
  local arguments, added = {...}, 0
  for index = 1, #arguments, 2 do
    added = added + commands.HSET(key, arguments[index + 1], number(arguments[index]))
  end
  return added
end

function commands.ZSCORE(key, member)
  local score = commands.HGET(key, member)
  return score and format(score)
end

function commands.ZRANK(key, member)
  for index, other in ipairs(ranked(key)) do
    if other == member then return index - 1 end
  end
  return false
end

function commands.ZCOUNT(key, low, high) return #between(key, low, high) end

function commands.ZRANGE(key, first, last, ...)
  return page(key, slice(ranked(key), first, last), ...)
end

function commands.ZREVRANGE(key, first, last, ...)
  return page(key, slice(ranked(key, true), first, last), ...)
end

function commands.ZRANGEBYSCORE(key, low, high, ...)
  return page(key, between(key, low, high), ...)
end

function commands.ZREVRANGEBYSCORE(key, high, low, ...)
  return page(key, between(key, low, high, true), ...)
end

function commands.ZREMRANGEBYRANK(key, first, last)
  return commands.ZREM(key, unpack(slice(ranked(key), first, last)))
end

function commands.ZREMRANGEBYSCORE(key, low, high)
  return commands.ZREM(key, unpack(between(key, low, high)))
end

-- Scripts

redis = {}

local function strings(...)
  if select('#', ...) == 0 then return end
  local first = ...
  if type(first) == 'number' then first = format(first) end
  assert(type(first) == 'string', 'ERR arguments must be strings or integers')
  return first, strings(select(2, ...))
end

function redis.call(name, ...)
  return (commands[name] or error('ERR the model lacks the command ' .. name))(strings(...))
end

function redis.error_reply(message) return {err = message} end

function redis.pcall(...)
  local succeeded, reply = pcall(redis.call, ...)
  if succeeded then return reply end
  return redis.error_reply(reply)
end

local scripts = {}

function loadScript(digest, source) scripts[digest] = assert(loadstring(source)) end

function runScript(digest, now, keyCount, ...)
  microseconds = tonumber(now)
  KEYS, ARGV = {unpack({...}, 1, keyCount + 0)}, {select(keyCount + 1, ...)}
  return scripts[digest]()
end
