import Core
import Logging
import ServiceKit
import ServiceLifecycle

/// Keeps an issuer's key set current. The last set outlasts any failure to load another.
///
/// A set without a usable key is reported as a failure too, but replaces the last: the issuer has withdrawn its keys.
final class IssuerKeys: Service {
  private struct State {
    var set: KeySet?
    var failure: String?
    /// Whether someone waits for a load, as everyone does for the first.
    var isWanted = true
    /// When a token may next cause a load.
    var allowedAt = Duration.zero

    func allowsRequest(at now: Duration) -> Bool { !isWanted && now >= allowedAt }
  }

  private static let interval = Duration.seconds(3600)
  private static let fileInterval = Duration.milliseconds(500)
  /// The least time between two loads that tokens cause, and the time until a retry.
  private static let pause = Duration.seconds(60)
  private static let timeout = Duration.seconds(10)

  private let source: KeySetSource
  private let time: any TimeSource
  private let logger: Logger
  private let state = Observed(State())

  init(source: KeySetSource, time: any TimeSource, logger: Logger) {
    self.source = source
    self.time = time
    self.logger = logger
  }

  /// Nil until a load has succeeded.
  var current: KeySet? { state.current.set }

  /// Why the latest load has failed; nil if it has succeeded.
  var failure: String? { state.current.failure }

  /// Returns the set for a token that no key has verified. It is loaded again first, at most once a minute.
  ///
  /// Concurrent calls share one load, and wait for at most ten seconds.
  func reloaded() async -> KeySet? {
    let now = time.now
    // An update visits every waiter, so a flood of tokens must not cause one each.
    if state.current.allowsRequest(at: now) {
      state.update { state in
        guard state.allowsRequest(at: now) else { return }
        state.isWanted = true
        state.allowedAt = now + Self.pause
      }
    }
    try? await wait(until: now + Self.timeout) { !$0.isWanted }
    return current
  }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      var source = source
      var backoff = Backoff(.seconds(1)...Self.pause)
      while !Task.isCancelled {
        source = await load(from: source)
        var delay = failure == nil ? Self.interval : Self.pause
        if current == nil { delay = backoff.next() }
        try? await wait(until: time.now + (source.isFile ? Self.fileInterval : delay)) {
          $0.isWanted
        }
      }
    }
  }

  /// Returns the source with what it has learned.
  private func load(from source: KeySetSource) async -> KeySetSource {
    let wasWanted = state.current.isWanted
    let result = try? await time.withDeadline(time.now + Self.timeout) {
      var source = source
      if self.failure != nil { source.noteFailure() }
      do {
        guard let bytes = try await source.read(time: self.time) else {
          return (source, nil as KeySet?, self.failure)
        }
        // The same set keeps its remembered tokens.
        let set =
          if let same = self.current, same.bytes == bytes { same } else {
            try await KeySet(parsing: bytes)
          }
        let reason =
          "it has no public key for signatures: RSA of 2048 bits or more, ECDSA or Ed25519"
        return (source, set, set.isEmpty ? reason : nil)
      } catch {
        try Task.checkCancellation()
        return (source, nil, "\(error)".oneLine(to: 300))
      }
    }
    let (next, set, reason) = result ?? (source, nil, "no response within \(Self.timeout)")
    if let reason, reason != failure, !Task.isCancelled {
      logger.error("The issuer's keys cannot be loaded", metadata: ["reason": "\(reason)"])
    } else if reason == nil, current == nil || failure != nil {
      logger.notice("The issuer's keys are loaded")
    }
    state.update { [now = time.now] state in
      state.set = set ?? state.set
      state.failure = reason
      // A load that began earlier can have missed a new key.
      if wasWanted || reason != nil { state.isWanted = false }
      // The retry is that minute's load.
      if reason != nil { state.allowedAt = now + Self.pause }
    }
    return next
  }

  private func wait(until deadline: Duration, for condition: @escaping @Sendable (State) -> Bool)
    async throws
  {
    guard !condition(state.current) else { return }
    _ = try await time.withDeadline(deadline) { [state] in
      try await state.first { condition($0) ? true : nil }
    }
  }
}
