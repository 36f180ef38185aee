import Core
import Logging
import ServiceKit
import ServiceLifecycle

/// One run of a program, which can be paused, terminated and killed. It is also that run's clock.
///
/// The tasks of a dead process are cancelled and run to their end, so that they free their memory.
/// Nothing that they do then reaches the network or a volume.
// Confined to the scheduler's thread.
final class SimulatedProcess: TimeSource, @unchecked Sendable {
  /// Who sends a message, so that faults can tell a sidecar's requests from a webhook's.
  enum Role {
    case sidecar, webhook, server
  }

  let name: String
  let role: Role
  let machine: Machine
  private(set) var isAlive = true
  /// Nil unless it has exited by itself with a code.
  private(set) var exitCode: Int32?
  private unowned let world: World
  private var pauses = 0
  private var backlog: [() -> Void] = []
  private var unreadInput: [() -> Void] = []
  private var services: ServiceGroup?
  private var exitHandlers: [Int: () -> Void] = [:]
  private var lastHandler = 0

  init(_ name: String, _ role: Role, on machine: Machine, in world: World) {
    self.name = name
    self.role = role
    self.machine = machine
    self.world = world
    world.register(self)
  }

  var isPaused: Bool { pauses > 0 }
  var now: Duration { machine.now }
  var unixMilliseconds: Int { machine.unixMicroseconds / 1000 }
  var logger: Logger { world.timeline.logger(for: self) }

  func sleep(until instant: Duration) async throws {
    try await world.scheduler.sleep(untilMicroseconds: machine.schedulerMicroseconds(at: instant))
  }

  /// Runs `services` as the programs do: they stop in reverse order, and so does the process when
  /// the last one ends.
  func run(_ services: [any Service]) {
    let group = ServiceGroup(
      configuration: .init(
        services: services.map {
          .init(service: $0, successTerminationBehavior: .gracefullyShutdownGroup)
        }, logger: Timeline.silent))
    self.services = group
    spawn { [self] in
      do {
        try await group.run()
      } catch let exit as ExitWithCode {
        if isAlive { exitCode = exit.code }
      } catch {
        if isAlive { world.fail("\(name) exits with an error: \(error)") }
      }
      kill()
    }
  }

  /// Starts a task that ends with the process.
  @discardableResult
  func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
    let id = lastHandler + 1
    let task = world.scheduler.spawn(in: self) { [self] in
      await body()
      removeExitHandler(id)
    }
    onExit { task.cancel() }
    return task
  }

  /// - Returns: The ID for ``removeExitHandler(_:)``.
  @discardableResult
  func onExit(_ handler: @escaping () -> Void) -> Int {
    lastHandler += 1
    if isAlive { exitHandlers[lastHandler] = handler } else { handler() }
    return lastHandler
  }

  func removeExitHandler(_ id: Int) { exitHandlers[id] = nil }

  // MARK: Signals

  /// SIGTERM.
  func terminate() {
    guard let services = services.take() else { return }
    spawn { await services.triggerGracefulShutdown() }
  }

  /// SIGKILL.
  func kill() {
    guard exchange(&isAlive, with: false) else { return }
    services = nil
    pauses = 1
    resume()
    let handlers = exchange(&exitHandlers, with: [:])
    for (_, handler) in handlers.sorted(by: { $0.key < $1.key }) { handler() }
  }

  /// SIGSTOP. Each call needs its own ``resume()``.
  func pause() { if isAlive { pauses += 1 } }

  /// The process then sees what has arrived either before its timers, or in any order with them.
  func resume() {
    pauses = max(pauses - 1, 0)
    if isPaused { return }
    let readsFirst = Bool.random()
    for read in exchange(&unreadInput, with: []) {
      if readsFirst { read() } else { backlog.append(read) }
    }
    for work in exchange(&backlog, with: []) { world.scheduler.submit(to: self, work) }
  }

  /// Runs `read` as soon as the process can read from its sockets.
  func receive(_ read: @escaping () -> Void) {
    if isPaused { unreadInput.append(read) } else { world.scheduler.submit(to: self, read) }
  }

  /// Keeps `work` for later if the process is paused, and returns whether it did.
  func postpone(_ work: @escaping () -> Void) -> Bool {
    if isPaused { backlog.append(work) }
    return isPaused
  }
}
