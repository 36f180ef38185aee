import Core
import CoreMetrics
import Logging
import Metrics
import ServiceLifecycle

/// The sessions that there are.
final class Sessions: Service, CustomStringConvertible {
  /// A fresh browser for each, or a fresh context of one browser.
  enum Isolation: String, CaseIterable, Sendable {
    case browser
    case context
  }

  private struct State: Sendable {
    var sessions: [String: Session] = [:]
    /// The IDs of sessions that are queued or waiting for a browser.
    var starting: Set<String> = []
    var isStopping = false
  }

  let limits: Observed<SessionLimits>
  let gate: SessionGate
  private let pool: BrowserPool
  private let isolation: Isolation
  private let maximumCommandBytes: Int
  private let metrics: SessionMetrics
  private let logger: Logger
  private let state = Observed(State())
  private let births: AsyncStream<Session>
  private let birth: AsyncStream<Session>.Continuation

  init(
    limits: Observed<SessionLimits>, pool: BrowserPool, isolation: Isolation,
    maximumCommandBytes: Int, metrics: SessionMetrics, logger: Logger
  ) {
    self.limits = limits
    self.pool = pool
    self.isolation = isolation
    self.maximumCommandBytes = maximumCommandBytes
    self.metrics = metrics
    self.logger = logger
    let current = limits.current
    gate = SessionGate(concurrency: current.concurrency, queue: current.queue) {
      metrics.queue.record($0)
    }
    // The gate bounds them.
    (births, birth) = AsyncStream.makeStream()
  }

  var description: String { "sessions" }

  /// Runs sessions until graceful shutdown, which ends them.
  func run() async throws {
    await withDiscardingTaskGroup { group in
      group.addTask { [self] in await followLimits() }
      await withTaskCancellationOrGracefulShutdownHandler {
        for await session in births { group.addTask { await self.run(session) } }
      } onCancelOrGracefulShutdown: { [self] in
        endAll()
        birth.finish()
      }
      group.cancelAll()
    }
  }

  private func followLimits() async {
    var known = limits.current
    while let new = try? await limits.first(where: { [known] in $0 == known ? nil : $0 }) {
      gate.update(concurrency: new.concurrency, queue: new.queue)
      known = new
    }
  }

  /// Admits no more clients, and ends the sessions that wait for a client to reconnect.
  func stopAdmitting() {
    gate.close()
    for session in state.current.sessions.values { session.endIfDetached(.stopping) }
  }

  /// Ends all sessions: their clients are told that the server ends.
  func endAll() {
    gate.close()
    let sessions = state.update { state -> [Session] in
      state.isStopping = true
      return Array(state.sessions.values)
    }
    for session in sessions { session.end(.stopping) }
  }

  var count: Int { state.current.sessions.count }

  // MARK: One session

  /// Returns the running session with this ID, or starts it. Concurrent calls get the same session.
  ///
  /// A new session ends if no client connects to it.
  func findOrBegin(id: String, owner: SessionOwner) async throws(SessionRefusal) -> Session {
    let start = ContinuousClock.now
    while true {
      let (known, isFirst) = state.update { state -> (Session?, Bool) in
        if let session = state.sessions[id] { return (session, false) }
        return (nil, state.starting.insert(id).inserted)
      }
      if isFirst {
        defer { state.update { state -> Void in _ = state.starting.remove(id) } }
        return try await begin(id: id, owner: owner, queuedAt: start)
      }
      if let known, known.end == nil {
        guard known.owner == owner else { throw .otherOwner }
        return known
      }
      // Another request is starting the session, or its predecessor is being cleaned up.
      do {
        _ = try await withDeadline(start + limits.current.queueTimeout + .seconds(30)) { [state] in
          try await state.first { state -> Bool? in
            state.starting.contains(id) || state.sessions[id]?.end != nil ? nil : true
          }
        }
      } catch {
        throw Task.isCancelled ? .cancelled : .waitedTooLong
      }
    }
  }

  private func begin(
    id: String, owner: SessionOwner, queuedAt start: ContinuousClock.Instant
  ) async throws(SessionRefusal) -> Session {
    try await gate.enter(until: start + limits.current.queueTimeout)
    metrics.wait.record(duration: .now - start)
    do throws(SessionRefusal) {
      let lodging = try await lodge()
      let session = Session(
        id: id, owner: owner, lodging: lodging, maximumCommandBytes: maximumCommandBytes)
      let isRunning = state.update { [self] state -> Bool in
        guard !state.isStopping, case .enqueued = birth.yield(session) else { return false }
        state.sessions[id] = session
        metrics.active.record(state.sessions.count)
        return true
      }
      guard isRunning else {
        await leave(lodging)
        throw .stopping
      }
      return session
    } catch {
      gate.leave()
      throw error
    }
  }

  /// Returns the running session with this ID.
  func session(_ id: String, owner: SessionOwner) -> Session? {
    state.current.sessions[id].flatMap { $0.owner == owner && $0.end == nil ? $0 : nil }
  }

  /// Returns the running session that a page belongs to.
  func session(ofPage target: String, owner: SessionOwner) async -> Session? {
    let sessions = state.current.sessions.values.filter { $0.owner == owner && $0.end == nil }
    for session in sessions where await session.lodging.has(page: target) { return session }
    return nil
  }

  private func run(_ session: Session) async {
    logger.info(
      "A session began", metadata: ["browser": "\(session.lodging.browser.name)"])
    async let contexts: Void = session.contextRequests.run(in: session.lodging) {
      session.end != nil
    }
    let end = await session.live(limits)
    session.contextRequests.finish()
    await contexts
    if isolation == .browser { metrics.memory.record(session.lodging.browser.memory()) }
    // A browser that has gone by itself says why, if nobody asks it to go meanwhile.
    if case .crashed = end { _ = await hasEnded(session.lodging.browser) }
    // Cancelled, it is left to the end of the process's browsers.
    await leave(session.lodging)
    metrics.ended[end.name]?.increment()
    // Recorded under the lock: who comes second has the last word.
    state.update { [self] state -> Void in
      state.sessions[session.id] = nil
      metrics.active.record(state.sessions.count)
      // Also under the lock: a client that waits for this ID must find the slot free.
      gate.leave()
    }
    logger.info(
      "A session ended",
      metadata: [
        "reason": "\(end.name)", "browser": "\(session.lodging.browser.name)",
        "seconds": "\((ContinuousClock.now - session.began) / .seconds(1))",
      ])
  }

  // MARK: Browsers

  private func lodge() async throws(SessionRefusal) -> Lodging {
    let browser = try anyBrowser()
    let wasReady = browser.details != nil
    do throws(SessionRefusal) {
      return try await lodge(in: browser)
    } catch {
      // One that has just ended, and was not known to have. Those that do not start are another matter.
      guard wasReady || isolation == .context, case .noBrowser = error, await hasEnded(browser)
      else { throw error }
      return try await lodge(in: anyBrowser())
    }
  }

  private func anyBrowser() throws(SessionRefusal) -> Browser {
    isolation == .browser ? try pool.take() : try pool.share()
  }

  private func hasEnded(_ browser: Browser) async -> Bool {
    let end = try? await withDeadline(.now + .seconds(1)) { try await browser.waitUntilOver() }
    return end != nil
  }

  private func lodge(in browser: Browser) async throws(SessionRefusal) -> Lodging {
    do {
      if let control = browser.control { _ = try await control.version() }
      let details = try await browser.waitUntilReady()
      let lodging = Lodging(
        browser: browser, details: details, temporary: pool.places(of: browser).temporary)
      return isolation == .context ? try await Self.movedIntoContext(lodging) : lodging
    } catch {
      if isolation == .browser { browser.stop() }
      switch error {
      case let failure as BrowserFailure: throw .noBrowser(failure)
      case is CancellationError: throw .cancelled
      default: throw .noBrowser(BrowserFailure("\(error)"))
      }
    }
  }

  /// A client that goes meanwhile leaves no context behind: what was begun is ended in a task of its
  /// own, which this one waits for.
  private static func movedIntoContext(_ lodging: Lodging) async throws -> Lodging {
    let moved = try await Task {
      var lodging = lodging
      try await lodging.moveIntoContext()
      return lodging
    }.value
    guard Task.isCancelled else { return moved }
    await Task { await moved.disposeOfContext() }.value
    throw CancellationError()
  }

  /// Returns when nothing is left of what was lent.
  private func leave(_ lodging: Lodging) async {
    if isolation == .context {
      await lodging.disposeOfContext()
    } else {
      lodging.browser.stop()
      _ = try? await lodging.browser.waitUntilGone()
    }
  }
}
