import Core
import Logging
import NIOCore
import Synchronization

/// Holds an S3 server's capabilities: the S3 features that it implements. Until they are known, it
/// shares one probe, which writes test objects, for as long as that makes progress. If it may not write, the result is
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
    /// The progress of the probe that began last, while it runs.
    var running: ProgressTracker?
    var runningSince = NIODeadline.distantPast

    /// The capabilities, unless a probe that begins after `instant` may find others.
    func capabilities(asOf instant: ContinuousClock.Instant?) -> S3Capabilities? {
      guard capabilities?.isVerified == false else { return capabilities }
      guard let instant, let probedAt, probedAt > instant else { return nil }
      return capabilities
    }
  }

  /// A probe that gets no answer for this long holds up no other request.
  private static let stallTimeout = TimeAmount.seconds(2)

  private let state: Mutex<State>

  /// - Parameter preset: The capabilities, if no probe is needed.
  init(preset: S3Capabilities?) { state = Mutex(State(capabilities: preset)) }

  /// Returns capabilities that are safe to read with. Reads continue on a server that fails writes.
  func forReading(_ bucket: S3Bucket) async -> S3Capabilities {
    let (capabilities, hasFailed) = state.withLock { ($0.capabilities, $0.failure != nil) }
    if let capabilities { return capabilities }
    if hasFailed { return .unverified }
    return (try? await probe(bucket, replacesStalled: false)) ?? .unverified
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

  /// Returns the result of a probe that begins from now on, or of any that verifies the capabilities.
  private func probe(
    _ bucket: S3Bucket, replacesStalled: Bool = true
  ) async throws(ObjectStoreError) -> S3Capabilities {
    let start = ContinuousClock.now
    let progress = ProgressTracker.current ?? ProgressTracker()
    repeat {
      let before = state.withLock { $0 }
      if let capabilities = before.capabilities(asOf: start) { return capabilities }
      // Requests that waited for a probe share its error.
      if let failure = before.failure, failure.time > start { throw failure.error }
      if let running = before.running,
        max(running.last, before.runningSince) + Self.stallTimeout > .now()
      {
        progress.record(at: running.last)
        continue
      }
      if before.running != nil, !replacesStalled { return .unverified }
      let isNext = state.withLock { state in
        guard state.running === before.running else { return false }
        state.running = progress
        state.runningSince = .now()
        return true
      }
      if isNext { return try await runProbe(bucket, progress).get() }
    } while (try? await Task.sleep(for: .milliseconds(10))) != nil
    throw .cancelled
  }

  private func runProbe(
    _ bucket: S3Bucket, _ progress: ProgressTracker
  ) async -> Result<S3Capabilities, ObjectStoreError> {
    let start = ContinuousClock.now
    let outcome = await ProgressTracker.$current.withValue(progress) {
      () async -> Result<S3Capabilities, ObjectStoreError> in
      do throws(ObjectStoreError) {
        return .success(try await S3Probe(bucket).run())
      } catch {
        // The client's own request has not been sent.
        return .failure(error.withoutEffect)
      }
    }
    state.withLock { state in
      let isLatest = state.running === progress
      if isLatest { state.running = nil }
      switch outcome {
      case .success(let found) where state.capabilities?.isVerified != true:
        if found.isVerified || state.capabilities == nil { log(found, to: bucket.logger) }
        state.capabilities = found
        state.probedAt = start
      case .failure(let error) where isLatest && error.kind != .cancelled:
        state.failure = (error, .now)
      default: break
      }
    }
    return outcome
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
