import Core
import FoundationEssentials
import GRPCCore
import Logging
import NIOCore
import SwiftProtobuf
import Synchronization

/// Routes gRPC calls to the members (servers) of an etcd cluster, with failover and authentication.
final class EtcdCluster: Sendable {
  /// How long a watch is retried while no member responds.
  private static let watchRetryTimeout = TimeAmount.seconds(30)

  private let configuration: EtcdConfiguration
  /// One set of connections for each event loop, so that calls need no thread hop.
  private let connections: PerEventLoop<[EtcdEndpoint]>
  private let tokenCache = EtcdTokenCache()
  /// The index of the member that calls try first.
  private let preferred: Atomic<Int>

  init(
    configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    precondition(!configuration.addresses.isEmpty, "at least one address is required")
    self.configuration = configuration
    connections = PerEventLoop(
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
      for endpoint in connections.all.joined() { group.addTask { await endpoint.run() } }
    }
  }

  /// The current event loop's connections.
  var endpoints: [EtcdEndpoint] { connections[connections.currentIndex] }

  var failingMembers: [EtcdAddress] {
    configuration.addresses.indices.filter { index in
      connections.all.contains { $0[index].failedAt != nil }
    }.map { configuration.addresses[$0] }
  }

  /// Returns the order in which to try the members. Healthy ones come first, starting at the
  /// preferred one. Failing ones follow, least recently failed first.
  private func order(of endpoints: [EtcdEndpoint]) -> [Int] {
    if endpoints.count == 1 { return [0] }
    let first = preferred.load(ordering: .relaxed)
    if endpoints[first].failedAt == nil {
      // The common case needs no sorting, because the rest matter only if this member fails.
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

  /// A response, and whether an earlier attempt may also have been applied.
  struct CallResult<Response: Message> {
    let response: Response
    let mayHaveRunBefore: Bool
  }

  /// Tries the members in turn until one succeeds or the timeout passes.
  func call<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, timeout: Duration,
    isAuthenticated: Bool = true
  ) async throws(EtcdError) -> CallResult<Response> {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    let endpoints = endpoints
    var attempts = AttemptLog(count: endpoints.count)
    while true {
      for index in order(of: endpoints) {
        var tokenRejections = 0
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
          let result: Result<Response, AttemptFailure> = await endpoints[index].unaryCall(
            method, request, metadata: .etcd(token: token), deadline: attemptEnd)
          report(result, of: endpoints[index], since: now)
          switch result {
          case .success(let response):
            endpoints[index].recordSuccess()
            if !attempts.isEmpty { preferred.store(index, ordering: .relaxed) }
            return CallResult(response: response, mayHaveRunBefore: attempts.mayHaveRun)
          case .failure(let failure):
            attempts.record(failure, at: index)
            switch failure.kind {
            case .cancelled: throw attempts.error(.cancelled, "cancelled", endpoints)
            case .permanent(let kind):
              endpoints[index].recordSuccess()
              throw EtcdError(
                kind, "\(method.method): \(failure.reason)", mayHaveRun: attempts.mayHaveRun)
            case .tokenRejected:
              // A restarted member has forgotten all auth tokens.
              tokenCache.discard(token)
              tokenRejections += 1
              if tokenRejections > 2 || configuration.credentials == nil {
                throw attempts.error(.denied, "\(method.method): \(failure.reason)", endpoints)
              }
              continue
            case .timedOut:
              // An attempt that the call's deadline shortened says nothing about the member.
              if attemptEnd - now >= TimeAmount(configuration.attemptTimeout) {
                endpoints[index].recordFailure(failure.reason)
              }
            case .transient: endpoints[index].recordFailure(failure.reason)
            }
          }
          break
        } while true
      }
      // Every member failed, because of an election or an outage.
      do {
        try await Task.sleep(for: configuration.retryInterval)
      } catch {
        throw attempts.error(.cancelled, "cancelled", endpoints)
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
      case .transient, .timedOut: isFailure = true
      case .tokenRejected, .permanent: break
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
    _ range: EtcdKeyRange, from revision: Int64?,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async -> Bool
  ) async throws {
    let progress = WatchProgress(next: revision)
    let endpoints = endpoints
    var attempts = AttemptLog(count: endpoints.count)
    while true {
      for index in order(of: endpoints) {
        try Task.checkCancellation()
        let failure = try await watch(
          range, at: endpoints[index], progress, onStart: onStart, handle: handle)
        guard let failure else { return }
        attempts.record(failure, at: index)
        switch failure.kind {
        case .cancelled: throw CancellationError()
        case .permanent(let kind): throw EtcdError(kind, "Watch: \(failure.reason)")
        case .tokenRejected where configuration.credentials == nil:
          throw EtcdError(.denied, "Watch: \(failure.reason)")
        case .tokenRejected: break
        case .transient, .timedOut: endpoints[index].recordFailure(failure.reason)
        }
        guard .now() - progress.lastResponse < Self.watchRetryTimeout else {
          throw attempts.unavailable(endpoints)
        }
      }
      try await Task.sleep(for: configuration.retryInterval)
    }
  }

  /// - Returns: The failure that ended the stream, or nil if the handler stopped it.
  private func watch(
    _ range: EtcdKeyRange, at endpoint: EtcdEndpoint, _ progress: WatchProgress,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async -> Bool
  ) async throws -> AttemptFailure? {
    let deadline = NIODeadline.now() + TimeAmount(configuration.attemptTimeout)
    // A stream has no deadline, so first check that the member responds.
    if case .failure(let failure) = await endpoint.status(deadline: deadline) {
      if case .permanent = failure.kind {} else { return failure }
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
    ) { response in
      switch progress.process(response) {
      case .started:
        endpoint.recordSuccess()
        onStart()
        return true
      case .incomplete: return true
      case .events(let events): return await handle(events)
      case .ended: return false
      }
    }
    let end = progress.end ?? failure
    if case .tokenRejected? = end?.kind { tokenCache.discard(token) }
    return end
  }

  // MARK: Authentication

  /// Returns the auth token, or nil if there are no credentials or authentication is disabled.
  private func authToken(deadline: NIODeadline) async throws(EtcdError) -> String? {
    guard let credentials = configuration.credentials else { return nil }
    let timeout = Duration.nanoseconds((deadline - .now()).nanoseconds)
    return try await tokenCache.token(within: timeout) { [self] in
      // All waiting callers share this request, so it has its own timeout.
      await authenticate(credentials)
    }
  }

  private func authenticate(_ credentials: EtcdCredentials) async -> Result<String?, EtcdError> {
    var request = Etcdserverpb_AuthenticateRequest()
    request.name = credentials.username
    request.password = credentials.password
    do throws(EtcdError) {
      let response: Etcdserverpb_AuthenticateResponse = try await call(
        Etcdserverpb_Auth.Method.Authenticate.descriptor, request, timeout: .seconds(5),
        isAuthenticated: false
      ).response
      return .success(response.token)
    } catch {
      if error.kind == .refused, error.message.contains("authentication is not enabled") {
        return .success(nil)
      }
      return .failure(error)
    }
  }
}
