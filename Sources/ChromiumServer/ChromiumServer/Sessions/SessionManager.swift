import Core
import CoreMetrics
import Logging
import Metrics
import ServiceLifecycle

/// Starts, finds and ends sessions. A session is one client's use of a browser of its own.
final class SessionManager: Service, CustomStringConvertible {
  private struct State: Sendable {
    var sessions: [String: Session] = [:]
    /// The IDs of sessions that are queued or waiting for a browser.
    var starting: Set<String> = []
    var isStopping = false
  }

  private let limits: SessionLimits
  private let limiter: AsyncSemaphore
  private let pool: BrowserPool
  private let maximumCommandBytes: Int
  private let metrics: SessionMetrics
  private let logger: Logger
  private let state = Observed(State())
  private let startQueue: AsyncStream<Session>
  private let startContinuation: AsyncStream<Session>.Continuation

  init(
    limits: SessionLimits, pool: BrowserPool, maximumCommandBytes: Int, metrics: SessionMetrics,
    logger: Logger
  ) {
    self.limits = limits
    self.pool = pool
    self.maximumCommandBytes = maximumCommandBytes
    self.metrics = metrics
    self.logger = logger
    limiter = AsyncSemaphore(concurrency: limits.concurrency, queue: limits.queue) {
      metrics.queue.record($0)
    }
    // Bounded by the limiter.
    (startQueue, startContinuation) = AsyncStream.makeStream()
  }

  var description: String { "sessions" }

  /// Runs sessions until graceful shutdown, which ends them.
  func run() async throws {
    await withDiscardingTaskGroup { group in
      await withTaskCancellationOrGracefulShutdownHandler {
        for await session in startQueue { group.addTask { await self.run(session) } }
      } onCancelOrGracefulShutdown: { [self] in
        endAll()
        startContinuation.finish()
      }
      group.cancelAll()
    }
  }

  /// Admits no more clients, and ends the sessions that wait for a client to reconnect.
  func stopAdmitting() {
    limiter.close()
    for session in state.current.sessions.values { session.endIfDetached(.stopping) }
  }

  /// Ends all sessions, and tells their clients that the server is shutting down.
  func endAll() {
    limiter.close()
    let sessions = state.update { state -> [Session] in
      state.isStopping = true
      return Array(state.sessions.values)
    }
    for session in sessions { session.end(.stopping) }
  }

  // MARK: Starting and running sessions

  /// Returns the running session with this ID, or starts it. Concurrent calls get the same session.
  ///
  /// A new session ends if no client connects to it.
  func findOrStart(id: String, owner: SessionOwner) async throws(SessionError) -> Session {
    let start = ContinuousClock.now
    while true {
      let (existing, isFirst) = state.update { state -> (Session?, Bool) in
        if let session = state.sessions[id] { return (session, false) }
        return (nil, state.starting.insert(id).inserted)
      }
      if isFirst {
        defer { state.update { state -> Void in _ = state.starting.remove(id) } }
        return try await begin(id: id, owner: owner, queuedAt: start)
      }
      if let existing, existing.end == nil {
        guard existing.owner == owner else { throw .otherOwner }
        return existing
      }
      // Another request is starting the session, or its predecessor is being cleaned up.
      do {
        _ = try await withDeadline(start + limits.queueTimeout + .seconds(30)) { [state] in
          try await state.first { state -> Bool? in
            state.starting.contains(id) || state.sessions[id]?.end != nil ? nil : true
          }
        }
      } catch {
        throw Task.isCancelled ? .cancelled : .queueTimeout
      }
    }
  }

  private func begin(
    id: String, owner: SessionOwner, queuedAt start: ContinuousClock.Instant
  ) async throws(SessionError) -> Session {
    do {
      try await limiter.acquire(until: start + limits.queueTimeout)
    } catch {
      throw SessionError(error)
    }
    metrics.wait.record(duration: .now - start)
    do throws(SessionError) {
      let allocation = try await allocate()
      let session = Session(
        id: id, owner: owner, allocation: allocation, maximumCommandBytes: maximumCommandBytes)
      let isRunning = state.update { [self] state -> Bool in
        guard !state.isStopping, case .enqueued = startContinuation.yield(session) else {
          return false
        }
        state.sessions[id] = session
        metrics.active.record(state.sessions.count)
        return true
      }
      guard isRunning else {
        await release(allocation)
        throw .stopping
      }
      return session
    } catch {
      limiter.release()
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
    for session in sessions where await session.allocation.has(page: target) { return session }
    return nil
  }

  private func run(_ session: Session) async {
    logger.info(
      "A session started", metadata: ["browser": "\(session.allocation.browser.name)"])
    let end = await session.supervise(limits)
    metrics.memory.record(session.allocation.browser.memory())
    // Wait for the crashed browser's exit status. Stopping it now would hide the reason.
    if case .crashed = end { _ = await exitsShortly(session.allocation.browser) }
    // If this task is cancelled, the pool's shutdown finishes the cleanup.
    await release(session.allocation)
    metrics.ended[end.name]?.increment()
    // Record the gauge under the lock, so that concurrent updates stay in order.
    state.update { [self] state -> Void in
      state.sessions[session.id] = nil
      metrics.active.record(state.sessions.count)
      // Also under the lock: a client that waits for this ID must find the permit released.
      limiter.release()
    }
    logger.info(
      "A session ended",
      metadata: [
        "reason": "\(end.name)", "browser": "\(session.allocation.browser.name)",
        "seconds": "\((ContinuousClock.now - session.startTime) / .seconds(1))",
      ])
  }

  // MARK: Browsers

  private func allocate() async throws(SessionError) -> BrowserAllocation {
    let browser = try pool.take()
    let wasReady = browser.details != nil
    do throws(SessionError) {
      return try await allocate(in: browser)
    } catch {
      // Retry once if the browser had died unnoticed. A failed launch is not retried.
      guard wasReady, case .noBrowser = error, await exitsShortly(browser) else { throw error }
      return try await allocate(in: pool.take())
    }
  }

  /// Waits up to one second for the browser to exit, and returns whether it did.
  private func exitsShortly(_ browser: Browser) async -> Bool {
    let end = try? await withDeadline(.now + .seconds(1)) { try await browser.waitUntilEnded() }
    return end != nil
  }

  private func allocate(in browser: Browser) async throws(SessionError) -> BrowserAllocation {
    do {
      if let control = browser.control { _ = try await control.version() }
      let details = try await browser.waitUntilReady()
      let temporary = pool.directories(of: browser).temporary
      return BrowserAllocation(
        browser: browser, details: details, downloads: "\(temporary)/downloads")
    } catch {
      browser.stop()
      switch error {
      case let failure as BrowserError: throw .noBrowser(failure)
      case is CancellationError: throw .cancelled
      default: throw .noBrowser(BrowserError("\(error)"))
      }
    }
  }

  /// Stops the allocation's browser, and waits for the cleanup.
  private func release(_ allocation: BrowserAllocation) async {
    allocation.browser.stop()
    _ = try? await allocation.browser.waitUntilCleanedUp()
    allocation.forwardedPorts.close()
  }
}
