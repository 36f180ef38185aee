import Coordination
import NIOCore
import PodContract
import Redis
import RedisModel

/// A Redis server with `appendfsync always`, whose data survives a restart unless it is erased.
// Confined to the scheduler's thread.
final class RedisServer: @unchecked Sendable {
  private static let pop = RedisScript(name: "pop", source: "return redis.call('LPOP', KEYS[1])")
  private static let get = RedisScript(name: "get", source: "return redis.call('GET', KEYS[1])")

  let host: Host
  private let world: World
  private let lockKey: String?
  private var data = RedisModel()
  private var owner = "nobody"
  /// The digests of the scripts that this process has been sent.
  private var cachedScripts: Set<String> = []
  private var blockedClients: [(list: String, responder: Call<Bool>.Responder)] = []

  /// - Parameter lockKey: The lock whose owners appear in the timeline.
  init(_ name: String, lockKey: String?, in world: World) {
    self.lockKey = lockKey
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
    recordOwner(because: "the key has expired or was lost")
    let reply = run(script, keys, arguments)
    recordOwner(because: "of the script \(script.name)")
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

  private func recordOwner(because reason: @autoclosure () -> String) {
    guard world.timeline.detail > .nothing, let lockKey else { return }
    let record = run(Self.get, [lockKey], []).string.map(LockRecord.init(parsing:))
    let name = record.map { "\($0.holder?.pod ?? "") with token \($0.token.publicID)" } ?? "nobody"
    guard exchange(&owner, with: name) != name else { return }
    world.timeline.record(Timeline.owner, "on \(host.name) is \(name), because \(reason())")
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
