-- A wrk script that requests chat completions with a 1 KiB prompt. Environment variables:
--   BODY_FILE, URL_PATH: send this body to this path instead.
--   CREDENTIAL: send this key or token.
--   EXPECT: count a response without this text as an error.
--   PACE: the average pause between a connection's requests, in milliseconds.
--   STREAM_EVERY: make every nth request a stream.
local function completion(fields)
  local prompt = string.rep("The quick brown fox jumps over the lazy dog, again. ", 20):sub(1, 1024)
  return '{"model":"constant",' .. fields .. '"messages":[{"role":"user","content":"' .. prompt .. '"}]}'
end

wrk.method = "POST"
wrk.path = os.getenv("URL_PATH") or "/v1/chat/completions"
wrk.headers["Content-Type"] = "application/json"
wrk.headers["Authorization"] = "Bearer " .. (os.getenv("CREDENTIAL") or "sk-benchmark")
local file = os.getenv("BODY_FILE")
wrk.body = file and assert(io.open(file, "rb")):read("*a") or completion("")

-- Global, so that done() can read it from the thread.
unexpected = 0
local expected = os.getenv("EXPECT")
if expected then
  function response(_, _, body)
    if not body:find(expected, 1, true) then unexpected = unexpected + 1 end
  end
end

local thread
function setup(only) thread = only end

local pace = tonumber(os.getenv("PACE"))
if pace then
  -- Random, so that connections do not synchronise.
  function delay() return math.random(0, math.floor(2 * pace + 0.5)) end
end

local every = tonumber(os.getenv("STREAM_EVERY"))
if every then
  local plain, streamed, count = nil, nil, 0
  function init()
    plain = wrk.format()
    streamed = wrk.format(nil, nil, nil, completion('"stream":true,'))
  end
  function request()
    count = count + 1
    return count % every == 0 and streamed or plain
  end
end

function done(summary, latency)
  local errors = summary.errors
  io.write(string.format(
    "result: %d %d %d %d %d\n", summary.requests, summary.duration, latency:percentile(50),
    latency:percentile(99),
    errors.connect + errors.read + errors.write + errors.status + errors.timeout
      + thread:get("unexpected")))
end
