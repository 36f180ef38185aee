import Core
import Logging
import Synchronization

/// Holds an S3 server's capabilities: the S3 features that it implements. Until they are known, it
/// runs one probe at a time, which writes test objects. If it may not write, the result is
/// "unverified": a set of safe assumptions.
///
/// Rights can arrive at any time, as when a bucket is created first and its policy second. So each
/// write repeats a denied probe, until one is denied although values can be stored.
final class S3CapabilityCache: Sendable {
  private struct State {
    var capabilities: S3Capabilities?
    /// When the probe began that found `capabilities`.
    var probedAt: ContinuousClock.Instant?
    /// When a value was first stored without verified capabilities.
    var storedAt: ContinuousClock.Instant?
    /// The error of the last probe, and when it ended.
    var failure: (error: ObjectStoreError, time: ContinuousClock.Instant)?

    /// The capabilities, unless a probe that begins after `instant` may find others.
    func capabilities(asOf instant: ContinuousClock.Instant?) -> S3Capabilities? {
      guard capabilities?.isVerified == false else { return capabilities }
      guard let instant, let probedAt, probedAt > instant else { return nil }
      return capabilities
    }
  }

  private let state: Mutex<State>
  private let lock: KeyedLock

  /// - Parameters:
  ///   - preset: The capabilities, if no probe is needed.
  ///   - timeout: How long a request waits for a probe that another task runs.
  init(preset: S3Capabilities?, timeout: Duration) {
    state = Mutex(State(capabilities: preset))
    lock = KeyedLock(timeout: timeout)
  }

  /// Returns capabilities that are safe to read with. Reads continue on a server that fails writes.
  func forReading(_ bucket: S3Bucket) async -> S3Capabilities {
    let (capabilities, hasFailed) = state.withLock { ($0.capabilities, $0.failure != nil) }
    if let capabilities { return capabilities }
    if hasFailed { return .unverified }
    return (try? await probe(bucket)) ?? .unverified
  }

  /// Returns the capabilities, and probes the server unless they are settled.
  ///
  /// - Throws: The error of the probe, unless an earlier one has left assumptions to go on with.
  func forWriting(_ bucket: S3Bucket) async throws(ObjectStoreError) -> S3Capabilities {
    if let settled = state.withLock({ $0.capabilities(asOf: $0.storedAt) }) { return settled }
    do throws(ObjectStoreError) {
      return try await probe(bucket)
    } catch {
      guard error.kind != .cancelled, error.kind != .full,
        let assumed = state.withLock({ $0.capabilities })
      else { throw error }
      return assumed
    }
  }

  /// Notes that a value was stored with unverified capabilities.
  func didStoreUnverified() { state.withLock { $0.storedAt = $0.storedAt ?? .now } }

  /// Probes with exponential backoff until the capabilities are verified or the task is cancelled.
  func verify(_ bucket: S3Bucket) async {
    var backoff = Backoff(.seconds(1) ... .seconds(300))
    while (try? await probe(bucket))?.isVerified != true {
      guard (try? await Task.sleep(for: backoff.next())) != nil else { return }
    }
  }

  private func probe(_ bucket: S3Bucket) async throws(ObjectStoreError) -> S3Capabilities {
    guard let key = try? ObjectKey("probe") else { throw .cancelled }
    let start = ContinuousClock.now
    return try await lock.withLock(key, .conditionalWrite) {
      () async throws(ObjectStoreError) -> S3Capabilities in
      let before = state.withLock { $0 }
      if let capabilities = before.capabilities(asOf: start) { return capabilities }
      // Requests that waited for a probe share its error.
      if let failure = before.failure, failure.time > start { throw failure.error }
      do throws(ObjectStoreError) {
        let probedAt = ContinuousClock.now
        let capabilities = try await S3Probe(bucket).run()
        state.withLock {
          $0.capabilities = capabilities
          $0.probedAt = probedAt
        }
        if capabilities.isVerified || before.capabilities == nil {
          log(capabilities, to: bucket.logger)
        }
        return capabilities
      } catch {
        if error.kind == .cancelled { throw .cancelled }
        // The client's own request has not been sent.
        let failure = error.withoutEffect
        state.withLock { $0.failure = (failure, ContinuousClock.now) }
        throw failure
      }
    }
  }

  private func log(_ capabilities: S3Capabilities, to logger: Logger) {
    let unsupportedFeatures = capabilities.unsupportedFeatures
    let message: Logger.Message =
      capabilities.isVerified
      ? "probed the S3 server"
      : "the credentials may not write probe objects; assuming the limits of all known S3 servers"
    let unsupported =
      unsupportedFeatures.isEmpty ? "none" : unsupportedFeatures.joined(separator: "; ")
    logger.notice(
      message, metadata: ["unsupported": "\(unsupported)", "locks": "\(capabilities.needsLocks)"])
  }
}
