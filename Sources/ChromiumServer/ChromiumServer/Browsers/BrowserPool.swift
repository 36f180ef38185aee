import Core
import CoreMetrics
import Logging
import Metrics
import NIOCore
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Launches and supervises the Chromium instances that serve client sessions. It keeps some
/// prewarmed (started and idle), so that a new session need not wait for a launch.
final class BrowserPool: Service, CustomStringConvertible {
  private struct State {
    /// Launched, but not yet assigned to a session.
    var prewarmed: [Browser] = []
    var running: [String: Browser] = [:]
    var leaked = 0
    /// The number of consecutive failed launches.
    var failures = 0
    var hasReportedNoStart = false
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
  ///   - prewarm: The number of idle browsers to keep ready.
  ///   - leaked: The number of processes from a previous run that could not be killed.
  init(
    _ launch: Browser.LaunchConfiguration, prewarm: Int, leaked: Int, metrics: BrowserMetrics,
    logger: Logger
  ) {
    self.launch = launch
    self.prewarm = prewarm
    self.metrics = metrics
    self.logger = logger
    // Bounded by the session limit plus the number of prewarmed browsers.
    (startQueue, startContinuation) = AsyncStream.makeStream()
    state.withLock { $0.leaked = leaked }
    metrics.leaked.record(leaked)
  }

  var description: String { "browsers" }

  /// Runs browsers until graceful shutdown, which stops them all.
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

  /// Returns an unused browser, which may still be starting. The caller must stop it.
  func take() throws(SessionError) -> Browser {
    let browser = state.withLock { state -> Browser? in
      if state.isStopping { return nil }
      // Oldest first.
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

  func directories(of browser: Browser) -> ChromiumCommand.Directories {
    launch.directory.directories(browser.name)
  }

  var running: [Browser] { state.withLock { Array($0.running.values) } }
  /// The number of browser processes that could not be killed.
  var leaked: Int { state.withLock { $0.leaked } }
  /// How long to wait before the next launch that no client has asked for.
  var retryDelay: Duration { state.withLock { Self.restartBackoff.delay(forRetry: $0.failures) } }
  /// The version of the most recently started browser, or nil until one has started.
  var version: BrowserVersion? { state.withLock { $0.version } }

  /// Runs `body` with any running browser, or with a temporary one if there is none.
  func withAnyBrowser<Result>(
    _ body: (BrowserControl) async throws -> Result
  ) async throws -> Result {
    let usable = running.filter { $0.isUsable }
    let existing = usable.first { $0.details != nil } ?? usable.first
    if let existing {
      do {
        return try await Self.perform(existing, body)
      } catch  where !existing.isUsable {
        // The browser ended with its session. Retry with a dedicated one.
        try Task.checkCancellation()
      }
    }
    let dedicated = try take()
    defer { dedicated.stop() }
    return try await Self.perform(dedicated, body)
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
    let name = UInt32.random(in: .min ... .max).hexString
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

  // MARK: Supervision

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
    let wasPrewarmed = state.withLock { state in
      state.running[browser.name] = nil
      state.leaked += survivors
      let wasPrewarmed = state.prewarmed.contains { $0 === browser }
      state.prewarmed.removeAll { $0 === browser }
      return wasPrewarmed
    }
    metrics.leaked.record(leaked)
    if survivors > 0 {
      logger.error("Could not kill some browser processes", metadata: ["count": "\(survivors)"])
    }
    if case .cleanedUp(.failed(let reason)) = browser.stage {
      metrics.crashes.increment()
      log(failureOf: browser, reason: reason)
      guard wasPrewarmed else { return }
      await cancelWhenGracefulShutdown { [retryDelay] in try? await Task.sleep(for: retryDelay) }
      replenish()
    }
  }

  /// A sandbox that cannot start fails every browser alike, so that is logged once.
  private func log(failureOf browser: Browser, reason: String) {
    var metadata: Logger.Metadata = [
      "browser": "\(browser.name)", "reason": "\(reason)", "output": "\(browser.recentOutput)",
    ]
    // Chromium logs only fatal errors here, and a sandbox failure is not one of them.
    guard launch.command.isSandboxed, !browser.hasListened, version == nil else {
      return logger.error("A browser ended unexpectedly", metadata: metadata)
    }
    guard !state.withLock({ exchange(&$0.hasReportedNoStart, with: true) }) else { return }
    metadata["hint"] = """
      Chromium's sandbox needs user namespaces and a user other than root. In Kubernetes, set this container's \
      seccompProfile to the Localhost profile of the Kustomize component browser-sandbox
      """
    logger.error("No browser can start; further failures are not logged", metadata: metadata)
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
