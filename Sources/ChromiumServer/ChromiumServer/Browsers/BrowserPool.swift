import Core
import CoreMetrics
import Logging
import Metrics
import NIOCore
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Starts browsers, some of them before anybody asks, and runs them to their ends.
final class BrowserPool: Service, CustomStringConvertible {
  private struct State {
    /// Started, and nobody's yet.
    var prewarmed: [Browser] = []
    /// One for many, if browsers are shared.
    var shared: Browser?
    var running: [String: Browser] = [:]
    /// Processes that could not be killed.
    var leaked = 0
    /// Starts that failed, one after the other.
    var failures = 0
    var isStopping = false
    var version: BrowserVersion?
  }

  /// The delay before a crashed prewarmed browser is replaced.
  private static let restartBackoff = Backoff(.milliseconds(250) ... .seconds(32))

  private let launch: Browser.LaunchConfiguration
  private let prewarm: Int
  private let metrics: BrowserMetrics
  private let logger: Logger
  private let state = Mutex(State())
  private let startQueue: AsyncStream<Browser>
  private let startContinuation: AsyncStream<Browser>.Continuation

  /// - Parameters:
  ///   - prewarm: how many browsers wait for somebody.
  ///   - leaked: processes that an earlier run has left, and that could not be killed.
  init(
    _ launch: Browser.LaunchConfiguration, prewarm: Int, leaked: Int, metrics: BrowserMetrics,
    logger: Logger
  ) {
    self.launch = launch
    self.prewarm = prewarm
    self.metrics = metrics
    self.logger = logger
    // As many as sessions are let in, and the spares.
    (startQueue, startContinuation) = AsyncStream.makeStream()
    state.withLock { $0.leaked = leaked }
    metrics.leaked.record(leaked)
  }

  var description: String { "browsers" }

  /// Runs browsers until graceful shutdown, which ends all that there are.
  func run() async throws {
    replenish()
    await withDiscardingTaskGroup { group in
      await withTaskCancellationOrGracefulShutdownHandler {
        for await browser in startQueue { group.addTask { await self.run(browser) } }
      } onCancelOrGracefulShutdown: { [self] in
        stop()
      }
    }
  }

  /// A browser of one's own, ready or soon to be. Whoever takes it stops it.
  func take() throws(SessionError) -> Browser {
    let browser = state.withLock { state -> Browser? in
      if state.isStopping { return nil }
      // The one that has been started first.
      while !state.prewarmed.isEmpty {
        let candidate = state.prewarmed.removeFirst()
        if candidate.end == nil { return candidate }
      }
      return start(&state)
    }
    guard let browser else { throw .stopping }
    replenish()
    return browser
  }

  /// The browser that many use, ready or soon to be. Nobody stops it.
  func share() throws(SessionError) -> Browser {
    let browser = state.withLock { state -> Browser? in
      if state.isStopping { return nil }
      if let shared = state.shared, shared.end == nil { return shared }
      let candidate = state.prewarmed.firstIndex { $0.end == nil }
      let browser = candidate.map { state.prewarmed.remove(at: $0) } ?? start(&state)
      state.shared = browser
      return browser
    }
    guard let browser else { throw .stopping }
    return browser
  }

  func directories(of browser: Browser) -> ChromiumCommand.Directories {
    launch.directory.directories(browser.name)
  }

  /// Those that live now.
  var running: [Browser] { state.withLock { Array($0.running.values) } }
  /// Processes that have outlived their browsers.
  var leaked: Int { state.withLock { $0.leaked } }
  /// As the last browser that was started said; nil until one has.
  var version: BrowserVersion? { state.withLock { $0.version } }

  /// Has a browser answer something, one that is in use or not; without any, one for this alone.
  func withAnyBrowser<Result>(
    _ body: (BrowserControl) async throws -> Result
  ) async throws -> Result {
    let usable = running.filter { $0.isUsable }
    let known = usable.first { $0.details != nil } ?? usable.first
    if let known {
      do {
        return try await Self.perform(known, body)
      } catch  where !known.isUsable {
        // It has ended with its session meanwhile: one that belongs to nobody does not.
        try Task.checkCancellation()
      }
    }
    let own = try take()
    defer { own.stop() }
    return try await Self.perform(own, body)
  }

  private static func perform<Result>(
    _ browser: Browser, _ body: (BrowserControl) async throws -> Result
  ) async throws -> Result {
    _ = try await browser.waitUntilReady()
    guard let control = browser.control else {
      throw BrowserError("the browser has ended")
    }
    return try await body(control)
  }

  private func start(_ state: inout State) -> Browser? {
    let name = Hex.random(bytes: 4)
    let browser = Browser(name: name, tree: launch.directory.tree.subtree(name))
    guard case .enqueued = startContinuation.yield(browser) else { return nil }
    state.running[name] = browser
    return browser
  }

  private func replenish() {
    state.withLock { state in
      guard !state.isStopping else { return }
      while state.prewarmed.count < prewarm, let browser = start(&state) {
        state.prewarmed.append(browser)
      }
    }
  }

  private func stop() {
    let browsers = state.withLock { state in
      state.isStopping = true
      return Array(state.running.values)
    }
    startContinuation.finish()
    for browser in browsers { browser.stop() }
  }

  // MARK: One browser

  private func run(_ browser: Browser) async {
    let survivors = await withTaskGroup(of: Int?.self) { group in
      group.addTask { [launch] in await browser.run(on: launch) }
      group.addTask { [self] in
        await recordStart(of: browser)
        return nil
      }
      while let next = await group.next() {
        guard let next else { continue }
        group.cancelAll()
        return next
      }
      return 0
    }
    let (wasPrewarmed, pause) = state.withLock { state in
      state.running[browser.name] = nil
      state.leaked += survivors
      let wasPrewarmed = state.prewarmed.contains { $0 === browser }
      state.prewarmed.removeAll { $0 === browser }
      if state.shared === browser { state.shared = nil }
      return (wasPrewarmed, Self.restartBackoff.delay(forRetry: state.failures))
    }
    metrics.leaked.record(leaked)
    if survivors > 0 {
      logger.error("Could not kill some browser processes", metadata: ["count": "\(survivors)"])
    }
    if case .cleanedUp(.failed(let reason)) = browser.stage {
      metrics.crashes.increment()
      logger.error(
        "A browser ended unexpectedly",
        metadata: [
          "browser": "\(browser.name)", "reason": "\(reason)",
          "output": "\(browser.recentOutput)",
        ])
      guard wasPrewarmed else { return }
      await cancelWhenGracefulShutdown { try? await Task.sleep(for: pause) }
      replenish()
    }
  }

  private func recordStart(of browser: Browser) async {
    do {
      let details = try await browser.waitUntilReady()
      metrics.start.record(duration: .now - browser.startTime)
      state.withLock { state in
        state.failures = 0
        state.version = details.version
      }
    } catch {
      if !(error is CancellationError) { state.withLock { $0.failures += 1 } }
    }
  }
}
