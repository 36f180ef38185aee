import CLua
import NIOCore
package import Redis

/// The data of one Redis server, on which real scripts run in Lua 5.1, as they do in Redis.
/// `commands.lua` has the commands. Time passes only when the caller says so.
package final class RedisModel {
  private let state = luaL_newstate()
  private var loadedDigests: Set<String> = []

  package init() {
    luaL_openlibs(state)
    let source = String(decoding: PackageResources.commands_lua, as: UTF8.self)
    let isLoaded = luaL_loadstring(state, source) == 0 && lua_pcall(state, 0, 0, 0) == 0
    precondition(isLoaded, "commands.lua: \(reply())")
  }

  deinit { lua_close(state) }

  /// Runs a script atomically, and returns its reply. A failure is an error reply.
  ///
  /// - Parameters:
  ///   - script: The script.
  ///   - keys: Its `KEYS`.
  ///   - arguments: Its `ARGV`.
  ///   - unixMicroseconds: The server's time of day.
  package func evaluate(
    _ script: RedisScript, keys: [String], arguments: [String], at unixMicroseconds: Int
  ) -> RESPValue {
    if loadedDigests.insert(script.digest).inserted {
      let result = call("loadScript", [script.digest, script.source])
      if result.error != nil { return result }
    }
    return call(
      "runScript", [script.digest, String(unixMicroseconds), String(keys.count)] + keys + arguments)
  }

  private func call(_ function: String, _ arguments: [String]) -> RESPValue {
    defer { lua_settop(state, 0) }
    lua_checkstack(state, Int32(arguments.count) + 16)
    lua_getfield(state, LUA_GLOBALSINDEX, function)
    for argument in arguments { lua_pushlstring(state, argument, argument.utf8.count) }
    let status = lua_pcall(state, Int32(arguments.count), 1, 0)
    return status == 0 ? reply() : .simpleError("ERR \(reply().string ?? "")")
  }

  /// Converts the value on top of the stack
  /// (https://redis.io/docs/latest/develop/programmability/lua-api/#data-type-conversion).
  private func reply() -> RESPValue {
    switch lua_type(state, -1) {
    case LUA_TNUMBER: return .integer(Int64(lua_tonumber(state, -1)))
    case LUA_TBOOLEAN: return lua_toboolean(state, -1) == 0 ? .null : .integer(1)
    case LUA_TSTRING:
      var length = 0
      let start = lua_tolstring(state, -1, &length)
      return .bulkString(ByteBuffer(bytes: UnsafeRawBufferPointer(start: start, count: length)))
    case LUA_TTABLE:
      if let message = field("err") { return .simpleError(message) }
      if let status = field("ok") { return .simpleString(status) }
      var elements: [RESPValue] = []
      while true {
        lua_rawgeti(state, -1, Int32(elements.count + 1))
        defer { lua_settop(state, -2) }
        if lua_type(state, -1) == LUA_TNIL { return .array(elements) }
        elements.append(reply())
      }
    default: return .null
    }
  }

  private func field(_ name: String) -> String? {
    lua_getfield(state, -1, name)
    defer { lua_settop(state, -2) }
    return reply().string
  }
}
