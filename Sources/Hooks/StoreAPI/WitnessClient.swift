import Coordination
import Core
import CoreMetrics
import FoundationEssentials
import Glibc
package import Logging
import Metrics
import PodContract
import Synchronization

/// A holder's side of the protocol of `Witness`: it binds a witness, asks it for promises, and knows
/// how long those may stand in for writes. A file keeps the binding for a restarted sidecar.
///
/// ``RemoteLockStore`` tells it about every write, and does the writes that it asks for.
package final class WitnessClient: Sendable {
  /// Renews the Lease with this request, and ignores a failure.
  typealias Write = @Sendable (StoreRequest, _ deadline: Duration) async -> Void

  private struct Saved: StoreMessage {
    static let maximumBytes = 32 << 10
    static let maximumValues = 32

    let token: Token
    let fencingToken: UInt64
    let binding: WitnessBinding
    let bootID: String?
    /// When the last successful write was requested, in milliseconds of uptime.
    var writtenAt: Int64

    var tolerance: Duration { .seconds(binding.toleranceSeconds) }
  }

  /// What the last request for a promise showed.
  private enum Health {
    case good
    /// The witness promises, but asks to be replaced, as it does during every outage.
    case unfit
    /// It was unfit, but a write has succeeded since. It gets one more promise to recover.
    case mayRecover
    /// It has stayed unfit although a write has succeeded.
    case stillUnfit
    case failed
  }

  private struct State {
    var witness: (saved: Saved, client: StoreAPIClient)?
    var health = Health.good
    /// Keeps a holder that finds no usable witness from trying at each renewal.
    var backoff = Backoff(.seconds(1) ... .seconds(20), jitter: 0.5...1)
    var nextBindAt = Duration.zero
  }

  /// Work that must not delay a grant.
  private enum Job {
    case write(StoreRequest)
    case bind(NamespacedKey, LockGrant, writtenAt: Duration)
  }

  /// The writes in one outage tolerance. A holder outlasts the rest of it after the last one.
  private static let writesPerTolerance = 7
  /// A bind follows only a write that was requested at most this long ago. The holder is without a
  /// witness meanwhile, and a slow bind would conflict with the renewal that it then needs (rule 13).
  private static let bindWindow = Duration.seconds(2.5)
  /// How many connections one attempt tries. Each reaches a random replica.
  private static let connectionsPerBind = 4

  private let client: StoreAPIClient
  private let toleranceSeconds: Int
  private let bootID: String?
  private let path: String?
  private let logger: Logger
  private let state = Mutex(State())
  private let jobs = AsyncStream.makeStream(of: Job.self, bufferingPolicy: .bufferingNewest(1))
  private let isWitnessed = Gauge(label: "lock_witnessed")
  let uptime: @Sendable () -> Duration

  /// Reads the binding of an earlier sidecar, if there is one from this boot.
  ///
  /// - Parameters:
  ///   - client: Reaches the webhook's Service.
  ///   - toleranceSeconds: The outage tolerance to ask for.
  ///   - bootID: The boot ID of the kernel, if that has one.
  ///   - uptime: A monotonic clock that all sidecars of the Pod share.
  ///   - logger: Receives each new witness, and why none was found.
  package init(
    client: StoreAPIClient, toleranceSeconds: Int, bootID: String? = nil,
    uptime: @escaping @Sendable () -> Duration,
    logger: Logger
  ) {
    self.client = client
    self.toleranceSeconds = toleranceSeconds
    self.bootID = bootID
    self.uptime = uptime
    self.logger = logger
    path = client.settings.stateFile.map { "\($0).witness" }
    isWitnessed.record(0)
    if let bytes = path.flatMap({ FileManager.default.contents(atPath: $0) }),
      let saved = try? Saved(decoding: Array(bytes)), saved.bootID == bootID
    {
      state.withLock { $0.witness = (saved, client.client(of: saved.binding)) }
    }
  }

  private var time: any TimeSource { client.time }

  /// Binds witnesses and calls `write` when the Lease is due, until the task is cancelled.
  func run(_ write: Write) async {
    for await job in jobs.stream {
      switch job {
      case .write(let request):
        guard state.withLock({ $0.witness?.saved.token == request.token }) else { continue }
        await write(request, time.now + HedgedRequest.timeout)
      case .bind(let key, let grant, let writtenAt):
        if uptime() - writtenAt <= Self.bindWindow { await bind(key, grant) }
      }
    }
  }

  // MARK: Promises

  /// Whether the last request for a promise has failed or is overdue.
  var hasFailed: Bool { state.withLock { $0.health == .failed } }

  /// Whether a promise could renew this lock now.
  func canRenew(_ token: Token, ttl: Duration) -> Bool { witness(for: token, ttl: ttl) != nil }

  /// Returns nil if a grant that begins now would outlast the Lease (rule 4).
  private func witness(for token: Token, ttl: Duration) -> (saved: Saved, client: StoreAPIClient)? {
    guard let witness = state.withLock({ $0.witness }), witness.saved.token == token else {
      return nil
    }
    let end = .milliseconds(witness.saved.writtenAt) + witness.saved.tolerance.minusClockDrift
    return uptime() + ttl <= end ? witness : nil
  }

  /// Renews a lock with a promise.
  ///
  /// - Parameters:
  ///   - renewal: The request that would renew it with a write.
  ///   - validUntil: When the present grant ends.
  /// - Throws: Also if the witness declines, because only a write can tell that the lock is lost.
  func renew(
    _ renewal: StoreRequest, ttl: Duration, validUntil: Duration, deadline: Duration
  ) async throws(StoreError) -> LockGrant {
    func failure(_ reason: String) -> StoreError {
      .unavailable(renewal.key, member: "the witness", reason: reason)
    }
    let start = time.now
    guard let (saved, witness) = renewal.token.flatMap({ witness(for: $0, ttl: ttl) }) else {
      throw failure("it is no longer bound")
    }
    let promise = try await witness.call(.promise, .init(key: renewal.key), deadline: deadline) {
      $0.promise
    }
    guard promise != .declined else { throw failure("it declines") }
    // The witness may already be freeing the lock (rule 5).
    guard time.now < validUntil else { throw failure("its promise came too late") }
    state.withLock { state in
      guard state.witness?.client === witness else { return }
      switch (promise, state.health) {
      case (.given, _): state.health = .good
      case (_, .mayRecover): state.health = .stillUnfit
      default: state.health = .unfit
      }
      if promise == .given { state.backoff.reset() }
      isWitnessed.record(1)
    }
    let age = uptime() - .milliseconds(saved.writtenAt)
    // Only a write brings the token without which the holder would depend on the webhooks.
    if promise != .given || age >= saved.tolerance / Self.writesPerTolerance
      || !client.credentials.canRenew
    {
      jobs.continuation.yield(.write(renewal))
    }
    return LockGrant(
      token: saved.token, fencingToken: saved.fencingToken, validUntil: start + ttl.minusClockDrift)
  }

  /// Notes that a promise has failed or is overdue, so that the next write leads to a new witness.
  func recordFailure() {
    state.withLock { $0.health = .failed }
    isWitnessed.record(0)
  }

  // MARK: Binding

  /// Notes a successful write, and binds a witness if the lock needs one.
  ///
  /// - Parameter start: When the write was requested, on ``uptime``.
  func recordWrite(_ key: NamespacedKey, _ grant: LockGrant, start: Duration) {
    let needsWitness = state.withLock { state in
      guard var saved = state.witness?.saved, saved.token == grant.token else { return true }
      saved.writtenAt = max(saved.writtenAt, start.inMilliseconds)
      state.witness?.saved = saved
      save(saved)
      let needsReplacement = state.health == .failed || state.health == .stillUnfit
      if state.health == .unfit || state.health == .stillUnfit {
        state.health = .mayRecover
      }
      return needsReplacement
    }
    guard needsWitness, grant.renewalID != nil, time.now >= state.withLock({ $0.nextBindAt }) else {
      return
    }
    jobs.continuation.yield(.bind(key, grant, writtenAt: start))
  }

  /// Stops using the witness.
  ///
  /// - Returns: Whether a restarted sidecar cannot use it either.
  @discardableResult
  func forget() -> Bool {
    state.withLock { state in
      state.witness = nil
      isWitnessed.record(0)
      return path.map { unlink($0) == 0 || errno == ENOENT } ?? true
    }
  }

  private func bind(_ key: NamespacedKey, _ grant: LockGrant) async {
    // The previous witness must not promise while the next one counts the time (rule 6).
    guard forget() else { return }
    state.withLock { $0.nextBindAt = time.now + $0.backoff.next() }
    var request = StoreRequest(
      key: key, renewalID: grant.renewalID, bootID: bootID, toleranceSeconds: toleranceSeconds)
    for attempt in 0..<Self.connectionsPerBind where request.renewalID != nil {
      let start = uptime()
      let response: StoreResponse
      do throws(StoreError) {
        response = try await (attempt == 0 ? client : client.withNewConnection())
          .call(.bind, request, deadline: time.now + HedgedRequest.hedgeTimeout)
      } catch {
        return logger.info("no witness could be bound", metadata: ["reason": "\(error)"])
      }
      if let binding = response.witness {
        return use(
          Saved(
            token: grant.token, fencingToken: grant.fencingToken, binding: binding, bootID: bootID,
            writtenAt: start.inMilliseconds))
      }
      request.renewalID = response.renewalID
    }
    logger.info("no witness could be bound", metadata: ["reason": "no replica is eligible"])
  }

  private func use(_ saved: Saved) {
    state.withLock { state in
      state.witness = (saved, client.client(of: saved.binding))
      state.health = .good
      save(saved)
    }
    logger.notice("witness bound", metadata: ["address": "\(saved.binding.host)"])
  }

  /// After a failure, a restarted sidecar finds an earlier write or no witness, and both are safe.
  private func save(_ saved: Saved) {
    guard let path else { return }
    try? Data(saved.encoded()).write(to: URL(filePath: path), options: .atomic)
  }
}
