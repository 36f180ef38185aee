import NIOCore
import Redis
import RedisModel

/// A Redis server with `appendfsync always`, whose data survives a restart unless it is erased.
// Confined to the scheduler's thread.
final class RedisServer: @unchecked Sendable {
  private static let pop = RedisScript(name: "pop", source: "return redis.call('LPOP', KEYS[1])")

  let host: Host
  private let world: World
  private var data = RedisModel()
  /// The digests of the scripts that this process has been sent.
  private var cachedScripts: Set<String> = []
  private var blockedClients: [(list: String, responder: Call<Bool>.Responder)] = []

  init(_ name: String, in world: World) {
    self.world = world
    host = Host(name, .server, in: world)
    host.program = { [unowned self] _ in cachedScripts = [] }
  }

  func erase() { data = RedisModel() }

  /// `EVAL` if `includesSource`, and otherwise `EVALSHA`.
  func evaluate(
    _ script: RedisScript, keys: [String], arguments: [String], includesSource: Bool
  ) -> RESPValue {
    if includesSource { cachedScripts.insert(script.digest) }
    guard cachedScripts.contains(script.digest) else { return .simpleError("NOSCRIPT") }
    let reply = run(script, keys, arguments)
    if let error = reply.error { world.fail("the script \(script.name) fails: \(error)") }
    serveBlockedClients()
    return reply
  }

  /// `BLPOP`. The reply says whether there was an element.
  func pop(_ list: String, timeout: Duration, _ responder: Call<Bool>.Responder) {
    blockedClients.append((list, responder))
    serveBlockedClients()
    world.after(timeout) { [self] in
      blockedClients.removeAll { $0.responder.connection === responder.connection }
      responder.send(false)
    }
  }

  private func serveBlockedClients() {
    blockedClients.removeAll { list, responder in
      guard responder.isOpen else { return true }
      guard !run(Self.pop, [list], []).isNull else { return false }
      responder.send(true)
      return true
    }
  }

  private func run(_ script: RedisScript, _ keys: [String], _ arguments: [String]) -> RESPValue {
    data.evaluate(script, keys: keys, arguments: arguments, at: host.machine.unixMicroseconds)
  }
}
