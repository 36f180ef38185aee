import Core
import CoreMetrics
import Logging
import Metrics
import ServiceLifecycle
import Synchronization

/// The sessions that there are.
final class Sessions: Service, CustomStringConvertible {
  /// A fresh browser for each, or a fresh context of one browser.
  enum Isolation: String, CaseIterable, Sendable {
    case browser
    case context
  }

  private struct State {
    var sessions: [String: Session] = [:]
    var isStopping = false
  }

  let limits: Observed<SessionLimits>
  let gate: SessionGate
  private let pool: BrowserPool
  private let isolation: Isolation
  private let metrics: SessionMetrics
  private let logger: Logger
  private let state = Mutex(State())
  private let births: AsyncStream<Session>
  private let birth: AsyncStream<Session>.Continuation

  init(
    limits: Observed<SessionLimits>, pool: BrowserPool, isolation: Isolation,
    metrics: SessionMetrics, logger: Logger
  ) {
    self.limits = limits
    self.pool = pool
    self.isolation = isolation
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

  /// Lets nobody in any more.
  func stopAdmitting() { gate.close() }

  /// Ends all sessions: their clients are told that the server ends.
  func endAll() {
    gate.close()
    let sessions = state.withLock { state in
      state.isStopping = true
      return Array(state.sessions.values)
    }
    for session in sessions { session.end(.stopping) }
  }

  var count: Int { state.withLock { $0.sessions.count } }

  // MARK: One session

  /// A new session, which ends if nobody attaches to it.
  ///
  /// - Throws: ``SessionRefusal``.
  func begin(id: String) async throws(SessionRefusal) -> Session {
    let start = ContinuousClock.now
    try await gate.enter(until: start + limits.current.queueTimeout)
    metrics.wait.record(duration: .now - start)
    do throws(SessionRefusal) {
      let lodging = try await lodge()
      let session = state.withLock { state -> Session? in
        // Two may come with the same id at once: the second has a session of its own.
        let isFree = state.sessions[id] == nil
        let session = Session(
          id: isFree ? id : HexadecimalName.random(bytes: 16), lodging: lodging)
        guard !state.isStopping, case .enqueued = birth.yield(session) else { return nil }
        state.sessions[session.id] = session
        metrics.active.record(state.sessions.count)
        return session
      }
      guard let session else {
        await leave(lodging)
        throw .stopping
      }
      return session
    } catch {
      gate.leave()
      throw error
    }
  }

  func session(_ id: String) -> Session? { state.withLock { $0.sessions[id] } }

  /// The session that a page belongs to.
  func session(ofPage target: String) async -> Session? {
    let sessions = state.withLock { Array($0.sessions.values) }
    for session in sessions where await session.lodging.has(page: target) { return session }
    return nil
  }

  private func run(_ session: Session) async {
    logger.info(
      "A session began", metadata: ["browser": "\(session.lodging.browser.name)"])
    let end = await session.live(limits)
    if isolation == .browser { metrics.memory.record(session.lodging.browser.memory()) }
    // A browser that has gone by itself says why, if nobody asks it to go meanwhile.
    if case .crashed = end { _ = await hasEnded(session.lodging.browser) }
    // Cancelled, it is left to the end of the process's browsers.
    await leave(session.lodging)
    metrics.ended[end.name]?.increment()
    // Recorded under the lock: who comes second has the last word.
    state.withLock { state in
      state.sessions[session.id] = nil
      metrics.active.record(state.sessions.count)
    }
    gate.leave()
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
      if let control = browser.state.current.control { _ = try await control.version() }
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
