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
  private static let watchRetryTimeout = Duration.seconds(30)
  /// When a request is repeated at the earliest if repeating it only adds to its member's load: if
  /// there is no other member, or it is a login. Hashing a password is slow and cannot be cancelled,
  /// so repeated logins can keep a busy cluster too slow for any of them to succeed.
  private static let costlyRequestTimeout = Duration.seconds(3)
  /// Long enough to get past two silent members, which a cluster of five tolerates.
  private static let authenticationTimeout = costlyRequestTimeout * 3

  private let configuration: EtcdConfiguration
  /// One set of connections for each event loop, so that calls need no thread hop.
  private let connections: PerEventLoop<[EtcdEndpoint]>
  private let time: any TimeSource
  private let tokenCache = EtcdTokenCache()
  /// The index of the member that calls try first.
  private let preferred: Atomic<Int>

  init(
    configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, time: any TimeSource,
    logger: Logger, connect: (EtcdAddress, any EventLoop) -> any EtcdConnection
  ) {
    precondition(!configuration.addresses.isEmpty, "at least one address is required")
    self.configuration = configuration
    self.time = time
    connections = PerEventLoop(
      eventLoopGroup.makeIterator().map { eventLoop in
        let endpoints = configuration.addresses.map {
          EtcdEndpoint(
            $0, configuration, connection: connect($0, eventLoop), time: time, logger: logger)
        }
        return (eventLoop, endpoints)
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

  /// One request of a call, to one member.
  private struct Attempt: Equatable {
    /// Counted from 0 within the call.
    let number: Int
    let member: Int
    let token: String?
    let start: Duration
  }

  private enum Event<Response: Message> {
    case finished(Attempt, Result<Response, AttemptFailure>)
    case overdue(Attempt)
  }

  /// Tries the members in turn until one succeeds or the timeout passes.
  ///
  /// An overdue attempt keeps running beside the next ones (a hedged request). Its member may be
  /// slow because the whole cluster is, and then no attempt that starts over would ever succeed.
  func call<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, timeout: Duration
  ) async throws(EtcdError) -> CallResult<Response> {
    let endpoints = endpoints
    var log = AttemptLog(members: endpoints.map(\.name))
    let result = await withTaskGroup(of: Event<Response>.self) { group in
      let result: Result<Response, EtcdError>
      do throws(EtcdError) {
        result = .success(
          try await firstResponse(
            to: method, request, from: endpoints, deadline: time.now + timeout, &group, &log))
      } catch {
        result = .failure(error)
      }
      group.cancelAll()
      for await case .finished(let attempt, let result) in group {
        log.record(result, at: attempt.member)
      }
      return result
    }
    switch result {
    case .success(let response):
      return CallResult(response: response, mayHaveRunBefore: log.mayHaveRun)
    case .failure(let error): throw log.completing(error)
    }
  }

  /// Adds an attempt to `group` whenever the last one has failed or is overdue.
  private func firstResponse<Request: Message, Response: Message>(
    to method: MethodDescriptor, _ request: Request, from endpoints: [EtcdEndpoint],
    deadline: Duration, _ group: inout TaskGroup<Event<Response>>, _ log: inout AttemptLog
  ) async throws(EtcdError) -> Response {
    let isLogin = request is Etcdserverpb_AuthenticateRequest
    var number = 0
    while true {
      for member in order(of: endpoints) {
        guard time.now < deadline else { throw EtcdError(.unavailable, "") }
        let token = isLogin ? nil : try await authToken(within: deadline - time.now)
        let attempt = Attempt(number: number, member: member, token: token, start: time.now)
        number += 1
        let endpoint = endpoints[member]
        let least = endpoints.count == 1 || isLogin ? Self.costlyRequestTimeout : .zero
        let due = attempt.start + max(configuration.attemptTimeout, least)
        group.addTask(executorPreference: endpoint.connection.executor) {
          .finished(attempt, await endpoint.connection.unaryCall(method, request, token: token))
        }
        group.addTask { [time] in
          try? await time.sleep(until: min(due, deadline))
          return .overdue(attempt)
        }
        if let response = try await wait(for: attempt, of: method, endpoints, &group, &log) {
          return response
        }
      }
      // Every member failed, because of an election or an outage.
      guard (try? await time.sleep(for: configuration.retryInterval)) != nil else {
        throw .cancelled
      }
    }
  }

  /// Returns the response to `latest` or an earlier attempt, or nil once `latest` has failed or is
  /// overdue.
  private func wait<Response>(
    for latest: Attempt, of method: MethodDescriptor, _ endpoints: [EtcdEndpoint],
    _ group: inout TaskGroup<Event<Response>>, _ log: inout AttemptLog
  ) async throws(EtcdError) -> Response? {
    for await event in group {
      switch event {
      case .finished(let attempt, .success(let response)):
        if attempt == latest { report(attempt, isFailure: false) }
        endpoints[attempt.member].recordSuccess()
        if attempt.number > 0 { preferred.store(attempt.member, ordering: .relaxed) }
        return response
      case .finished(let attempt, .failure(let failure)):
        log.record(failure, at: attempt.member)
        if Task.isCancelled { throw .cancelled }
        if attempt == latest { report(attempt, isFailure: failure.isMemberFailure) }
        switch failure.kind {
        case .permanent(let kind):
          endpoints[attempt.member].recordSuccess()
          throw EtcdError(kind, "\(method.method): \(failure.reason)")
        case .tokenRejected:
          // A restarted member has forgotten all auth tokens.
          tokenCache.discard(attempt.token)
          if log.tokenRejections > 2 || configuration.credentials == nil {
            throw EtcdError(.denied, "\(method.method): \(failure.reason)")
          }
        case .transient, .timedOut: endpoints[attempt.member].recordFailure(failure.reason)
        }
        if attempt == latest { return nil }
      case .overdue(let attempt):
        if Task.isCancelled { throw .cancelled }
        guard attempt == latest else { continue }
        report(attempt, isFailure: true)
        // An attempt that the call's deadline shortened says nothing about the member.
        if time.now - attempt.start >= configuration.attemptTimeout {
          endpoints[attempt.member].recordFailure("no response in time")
        }
        return nil
      }
    }
    return nil
  }

  private func report(_ attempt: Attempt, isFailure: Bool) {
    configuration.observer?(
      EtcdAttempt(
        member: configuration.addresses[attempt.member], duration: time.now - attempt.start,
        isFailure: isFailure))
  }

  // MARK: Watches

  /// Runs a watch, and resumes it on another member after a failure.
  func watch(
    _ range: EtcdKeyRange, from revision: Int64?,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async -> Bool
  ) async throws {
    let progress = WatchProgress(next: revision, time: time)
    let endpoints = endpoints
    var log = AttemptLog(members: endpoints.map(\.name))
    while true {
      for index in order(of: endpoints) {
        let failure = try await watch(
          range, at: endpoints[index], progress, onStart: onStart, handle: handle)
        guard let failure else { return }
        try Task.checkCancellation()
        log.record(failure, at: index)
        switch failure.kind {
        case .permanent(let kind): throw EtcdError(kind, "Watch: \(failure.reason)")
        case .tokenRejected where configuration.credentials == nil:
          throw EtcdError(.denied, "Watch: \(failure.reason)")
        case .tokenRejected: break
        case .transient, .timedOut: endpoints[index].recordFailure(failure.reason)
        }
        guard time.now - progress.lastResponse < Self.watchRetryTimeout else {
          throw log.completing(EtcdError(.unavailable, ""))
        }
      }
      try await time.sleep(for: configuration.retryInterval)
    }
  }

  /// - Returns: The failure that ended the stream, or nil if the handler stopped it.
  private func watch(
    _ range: EtcdKeyRange, at endpoint: EtcdEndpoint, _ progress: WatchProgress,
    onStart: @escaping @Sendable () -> Void,
    handle: @escaping @Sendable ([EtcdEvent]) async -> Bool
  ) async throws -> AttemptFailure? {
    // A stream has no deadline, so first check that the member responds.
    if case .failure(let failure) = await endpoint.status(timeout: configuration.attemptTimeout) {
      if case .permanent = failure.kind {} else { return failure }
    }
    let token = try await authToken(within: Self.authenticationTimeout)
    var create = Etcdserverpb_WatchCreateRequest()
    create.key = Data(range.start)
    create.rangeEnd = Data(range.end)
    create.startRevision = progress.begin()
    create.fragment = true
    var request = Etcdserverpb_WatchRequest()
    request.createRequest = create
    let failure = try await endpoint.connection.stream(
      Etcdserverpb_Watch.Method.Watch.descriptor, request, token: token,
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
  private func authToken(within timeout: Duration) async throws(EtcdError) -> String? {
    guard let credentials = configuration.credentials else { return nil }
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
        Etcdserverpb_Auth.Method.Authenticate.descriptor, request,
        timeout: Self.authenticationTimeout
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
