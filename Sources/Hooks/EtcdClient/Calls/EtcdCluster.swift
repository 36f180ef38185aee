import Core
import FoundationEssentials
import GRPCCore
import Logging
import NIOCore
import SwiftProtobuf
import Synchronization

/// Routes calls to the members of a cluster, with failover and authentication.
final class EtcdCluster: Sendable {
  private let configuration: EtcdConfiguration
  /// The members, once for each event loop that has connections of its own to them: what runs there
  /// uses these without a change of thread.
  private let lanes: EventLoopLanes<[EtcdEndpoint]>
  private let session = EtcdSession()
  /// The member that calls begin with.
  private let preferred: Atomic<Int>

  init(
    configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    precondition(!configuration.addresses.isEmpty, "a cluster has members")
    self.configuration = configuration
    lanes = EventLoopLanes(
      eventLoopGroup.makeIterator().map { eventLoop in
        let deadlines = CallDeadlines(eventLoop: eventLoop)
        return (
          eventLoop,
          configuration.addresses.map {
            EtcdEndpoint($0, configuration, on: eventLoop, deadlines: deadlines, logger: logger)
          }
        )
      })
    let first = configuration.preferredMember ?? Int.random(in: 0..<configuration.addresses.count)
    preferred = Atomic(first % configuration.addresses.count)
  }

  /// Maintains the connections until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      for endpoint in lanes.all.joined() { group.addTask { await endpoint.run() } }
    }
  }

  /// The members, by the connections of the event loop that this runs on.
  var endpoints: [EtcdEndpoint] { lanes[lanes.current] }

  /// The members that failed, on any connection, and have not been found well since.
  var failingMembers: [EtcdAddress] {
    configuration.addresses.indices.filter { index in
      lanes.all.contains { $0[index].failedAt != nil }
    }.map { configuration.addresses[$0] }
  }

  /// Members in the order in which they are asked: the preferred one and those behind it, those that
  /// failed last, the one that failed longest ago first.
  private func order(of endpoints: [EtcdEndpoint]) -> [Int] {
    if endpoints.count == 1 { return [0] }
    let first = preferred.load(ordering: .relaxed)
    if endpoints[first].failedAt == nil {
      // The usual case needs no sorting: the others only matter when this one fails.
      return endpoints.indices.map { ($0 + first) % endpoints.count }
    }
    let failedAt = endpoints.map(\.failedAt)
    return endpoints.indices.map { ($0 + first) % endpoints.count }.sorted { left, right in
      switch (failedAt[left], failedAt[right]) {
      case (nil, nil), (_?, nil): false
      case (nil, _?): true
      case (let left?, let right?): left < right
      }
    }
  }

  // MARK: Calls

  /// An answer, and whether an earlier attempt may have been run too.
  struct Answered<Answer: Message> {
    let answer: Answer
    let mayHaveRunBefore: Bool
  }

  /// Asks one member after the other until one has done it.
  ///
  /// - Parameter isRepeatable: whether another member may be asked when one may have done it
  ///   already.
  func call<Request: Message, Answer: Message>(
    _ method: MethodDescriptor, _ request: Request, timeout: Duration,
    isRepeatable: Bool = true, isAuthenticated: Bool = true
  ) async throws(EtcdError) -> Answered<Answer> {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    let endpoints = endpoints
    var attempts = Attempts(count: endpoints.count)
    while true {
      for index in order(of: endpoints) {
        var tokenRefusals = 0
        repeat {
          let now = NIODeadline.now()
          guard now < deadline else { throw attempts.unavailable(endpoints) }
          var token: String?
          if isAuthenticated {
            do throws(EtcdError) {
              token = try await authToken(deadline: deadline)
            } catch {
              throw attempts.error(error.kind, error.message, endpoints, failures: error.failures)
            }
          }
          let attemptEnd = attemptDeadline(from: now, until: deadline)
          let result: Result<Answer, AttemptFailure> = await endpoints[index].exchange(
            method, request, metadata: .etcd(token: token), deadline: attemptEnd)
          report(result, of: endpoints[index], since: now)
          switch result {
          case .success(let answer):
            endpoints[index].noteSuccess()
            if !attempts.isEmpty { preferred.store(index, ordering: .relaxed) }
            return Answered(answer: answer, mayHaveRunBefore: attempts.mayHaveRun)
          case .failure(let failure):
            attempts.note(failure, at: index)
            switch failure.kind {
            case .cancelled: throw attempts.error(.cancelled, "given up", endpoints)
            case .final(let kind):
              endpoints[index].noteSuccess()
              throw EtcdError(
                kind, "\(method.method): \(failure.reason)", mayHaveRun: attempts.mayHaveRun)
            case .tokenRefused:
              // A member that was restarted has forgotten all tokens.
              session.discard(token)
              tokenRefusals += 1
              if tokenRefusals > 2 || configuration.credentials == nil {
                throw attempts.error(.denied, "\(method.method): \(failure.reason)", endpoints)
              }
              continue
            case .timedOut:
              // Cut short by the deadline it says nothing of the member.
              if attemptEnd - now >= TimeAmount(configuration.attemptTimeout) {
                endpoints[index].noteFailure(failure.reason)
              }
            case .passing: endpoints[index].noteFailure(failure.reason)
            }
            if attempts.mayHaveRun, !isRepeatable { throw attempts.unavailable(endpoints) }
          }
          break
        } while true
      }
      // All have failed: an election perhaps, or the whole cluster is away.
      do {
        try await Task.sleep(for: configuration.roundPause)
      } catch {
        throw attempts.error(.cancelled, "given up", endpoints)
      }
    }
  }

  private func report(
    _ result: Result<some Message, AttemptFailure>, of endpoint: EtcdEndpoint,
    since start: NIODeadline
  ) {
    guard let observer = configuration.observer else { return }
    var isFailure = false
    if case .failure(let failure) = result {
      switch failure.kind {
      case .cancelled: return
      case .passing, .timedOut: isFailure = true
      case .tokenRefused, .final: break
      }
    }
    let duration = Duration.nanoseconds((.now() - start).nanoseconds)
    observer(EtcdAttempt(member: endpoint.address, duration: duration, isFailure: isFailure))
  }

  private func attemptDeadline(from now: NIODeadline, until deadline: NIODeadline) -> NIODeadline {
    endpoints.count == 1 ? deadline : min(deadline, now + TimeAmount(configuration.attemptTimeout))
  }

  // MARK: Watches

  /// Runs a watch, and resumes it on another member after a failure.
  func watch(
    _ range: EtcdKeyRange, from revision: Int64?, patience: Duration,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async throws -> Bool
  ) async throws {
    let progress = WatchProgress(next: revision)
    let endpoints = endpoints
    var attempts = Attempts(count: endpoints.count)
    while true {
      for index in order(of: endpoints) {
        try Task.checkCancellation()
        let failure = try await watch(
          range, at: endpoints[index], progress, onStart: onStart, handle: handle)
        guard let failure else { return }
        attempts.note(failure, at: index)
        switch failure.kind {
        case .cancelled: throw CancellationError()
        case .final(let kind): throw EtcdError(kind, "Watch: \(failure.reason)")
        case .tokenRefused where configuration.credentials == nil:
          throw EtcdError(.denied, "Watch: \(failure.reason)")
        case .tokenRefused: break
        case .passing, .timedOut: endpoints[index].noteFailure(failure.reason)
        }
        guard .now() - progress.lastAnswer < TimeAmount(patience) else {
          throw attempts.unavailable(endpoints)
        }
      }
      try await Task.sleep(for: configuration.roundPause)
    }
  }

  /// - Returns: why it ended; nil: the handler has had enough.
  private func watch(
    _ range: EtcdKeyRange, at endpoint: EtcdEndpoint, _ progress: WatchProgress,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async throws -> Bool
  ) async throws -> AttemptFailure? {
    let deadline = NIODeadline.now() + TimeAmount(configuration.attemptTimeout)
    // A stream has no deadline, so ask first whether the member serves at all.
    if case .failure(let failure) = await endpoint.status(deadline: deadline) {
      if case .final = failure.kind {} else { return failure }
    }
    let token = try await authToken(deadline: deadline + .seconds(5))
    var create = Etcdserverpb_WatchCreateRequest()
    create.key = Data(range.start)
    create.rangeEnd = Data(range.end)
    create.startRevision = progress.begin()
    create.fragment = true
    var request = Etcdserverpb_WatchRequest()
    request.createRequest = create
    let failure = try await endpoint.stream(
      Etcdserverpb_Watch.Method.Watch.descriptor, request, metadata: .etcd(token: token),
      as: Etcdserverpb_WatchResponse.self
    ) { answer in
      switch progress.take(answer) {
      case .started:
        endpoint.noteSuccess()
        onStart()
        return true
      case .nothingYet: return true
      case .events(let events): return try await handle(events)
      case .ended: return false
      }
    }
    let end = progress.end ?? failure
    if case .tokenRefused? = end?.kind { session.discard(token) }
    return end
  }

  // MARK: Authentication

  /// Returns the auth token, or nil if there are no credentials or authentication is disabled.
  private func authToken(deadline: NIODeadline) async throws(EtcdError) -> String? {
    guard let credentials = configuration.credentials else { return nil }
    if let known = session.known { return known }
    let timeout = Duration.nanoseconds((deadline - .now()).nanoseconds)
    return try await session.token(within: timeout) { [self] in
      // For all who wait for it, whatever their own deadlines are.
      await authenticate(credentials)
    }
  }

  private func authenticate(_ credentials: EtcdCredentials) async -> Result<String?, EtcdError> {
    var request = Etcdserverpb_AuthenticateRequest()
    request.name = credentials.username
    request.password = credentials.password
    do throws(EtcdError) {
      let answer: Etcdserverpb_AuthenticateResponse = try await call(
        Etcdserverpb_Auth.Method.Authenticate.descriptor, request, timeout: .seconds(5),
        isAuthenticated: false
      ).answer
      return .success(answer.token)
    } catch {
      if error.kind == .refused, error.message.contains("authentication is not enabled") {
        return .success(nil)
      }
      return .failure(error)
    }
  }
}
