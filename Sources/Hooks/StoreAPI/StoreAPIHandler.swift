import Coordination
import Core
import Kubernetes
import PodContract
import ServiceLifecycle

/// The steps of a store API request between its head and its response: authentication, limits,
/// credentials and the operation itself.
struct StoreAPIHandler: Sendable {
  let time: any TimeSource
  private let endpoint: StoreEndpoint
  private let notices: any NoticeReader
  private let tokens: any TokenAuthority
  private let share: FairShare
  private let authenticator: PodAuthenticator
  private let rateLimit: PodRateLimit

  init(
    endpoint: StoreEndpoint, notices: any NoticeReader, tokens: any TokenAuthority,
    share: FairShare, time: any TimeSource
  ) {
    self.notices = notices
    self.endpoint = endpoint
    self.tokens = tokens
    self.share = share
    self.time = time
    rateLimit = PodRateLimit(time: time)
    authenticator = PodAuthenticator(
      time: time, namespace: { tokens.namespace(of: $0) }, review: { try await tokens.review($0) })
  }

  /// Returns the Pod of a bearer token. `PodAuthenticator` describes the parameters.
  func authenticate(
    _ token: String, for operation: StoreOperation, from address: String,
    beforeReview: (_ namespace: String) -> Void
  ) async throws(StoreAPIError) -> AdmittedPod {
    guard operation == .promise else {
      return try await authenticator.authenticate(
        token, from: address, deadline: time.now + HedgedRequest.hedgeTimeout * 0.9,
        beforeReview: beforeReview)
    }
    guard let ticket = endpoint.witness?.verify(ticket: token) else {
      throw StoreAPIError(.unauthenticated, "a ticket of this replica is needed")
    }
    let reference = ObjectReference(namespace: ticket.key.namespace, name: "", uid: ticket.podUID)
    var pod = AdmittedPod(reference, key: ticket.key)
    pod.ticket = ticket
    return pod
  }

  /// - Parameter start: When the request's head arrived.
  func respond(
    to operation: StoreOperation, _ body: [UInt8], from pod: AdmittedPod, start: Duration
  ) async throws -> StoreEndpoint.Reply {
    try rateLimit.countRequest(of: pod.reference.uid)
    // A promise takes no slot of the store, which may all wait for the API server.
    if let ticket = pod.ticket {
      let response = StoreResponse(promise: endpoint.witness?.promise(ticket))
      // A ticket does not show that its Pod still exists.
      if response.promise == .declined { return .body(response) }
      return .body(await addingNotices(of: pod, to: response))
    }
    let request = try StoreRequest(validating: body)
    // A slow body must not use up the store's time.
    let deadline = max(start + request.timeLimit, time.now + StoreRequest.minimumTimeout)
    do {
      return try await share.run(
        for: pod.reference.namespace, isUrgent: operation.isRenewal, deadline: deadline
      ) {
        if pod.isGone { return try await respond(to: operation, request, ofGone: pod, deadline) }
        var credentials = SidecarCredentials()
        if operation.issuesTokens {
          // A new token must not delay the operation for long. The next request can bring it.
          let timeout = min(deadline - time.now, HedgedRequest.hedgeTimeout) / 3
          credentials = await tokens.credentials(for: pod, deadline: time.now + timeout)
        }
        let isOverdue = await isPosted(.overdue, for: pod)
        if isOverdue == true, operation.isAcquisition {
          try await refuse(operation, request, ofOverdue: pod, deadline)
        }
        // This renewal must not restore the direct ones that the controller has ended.
        if operation == .renewLock, isOverdue == true { credentials.credentialIDs = [] }
        let reply = try await endpoint.respond(
          to: operation, request, from: pod, credentialIDs: credentials.credentialIDs,
          notices: notices, deadline: deadline)
        guard case .body(var response) = reply else { return reply }
        response.credentials = credentials
        return .body(await addingNotices(of: pod, to: response))
      }
    } catch let error as StoreError {
      throw StoreAPIError(error)
    } catch let error as FairShare.Throttled {
      throw StoreAPIError(.throttled, error.description)
    }
  }

  private func addingNotices(of pod: AdmittedPod, to response: StoreResponse) async -> StoreResponse
  {
    var response = response
    response.isOverdue = await isPosted(.overdue, for: pod)
    response.isStranded = await isPosted(.stranded, for: pod)
    response.isRefused = await isPosted(.refused, for: pod)
    return response
  }

  /// Notices come from the cache of the Leases, so this does not wait.
  private func isPosted(_ kind: Notice.Kind, for pod: AdmittedPod) async -> Bool? {
    try? await notices.wasPosted(
      Notice(kind, key: pod.key, subject: pod.reference.uid),
      deadline: time.now + StoreRequest.minimumTimeout)
  }

  /// Also removes the Pod from the wait queue, so that the next one need not wait for a liveness check.
  private func refuse(
    _ operation: StoreOperation, _ request: StoreRequest, ofOverdue pod: AdmittedPod,
    _ deadline: Duration
  ) async throws -> Never {
    if request.waiter != nil {
      _ = try await endpoint.respond(
        to: operation == .acquire ? .leaveLockQueue : .leavePermitQueue, request, from: pod,
        deadline: deadline)
    }
    throw StoreAPIError(.forbidden, "this Pod is past its deletion deadline")
  }

  /// A force-deleted Pod may still run, without a kubelet. It can only learn that it must stop, and
  /// release what is bound to it.
  private func respond(
    to operation: StoreOperation, _ request: StoreRequest, ofGone pod: AdmittedPod,
    _ deadline: Duration
  ) async throws -> StoreEndpoint.Reply {
    if operation == .readNotice { return .body(StoreResponse(done: true)) }
    guard operation == .releaseLock || operation == .releasePermit, request.podUID != nil else {
      throw StoreAPIError(.forbidden, "this Pod has been deleted")
    }
    return try await endpoint.respond(
      to: operation, request, from: AdmittedPod(pod.reference, key: request.key), deadline: deadline
    )
  }

  /// Writes the response to a watch, until that times out or the server shuts down. The first
  /// wakeup comes at once, and makes up for those since the client's previous watch.
  func follow(
    _ watch: @escaping StoreEndpoint.Watch, write: (String) async throws -> Void
  ) async throws {
    let (events, signal) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
    let hasWakeup = Observed(true)
    let end = time.now + StoreRequest.watchDuration
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask {
        await watch {
          hasWakeup.update { $0 = true }
          signal.yield()
        }
      }
      group.addTask {
        try? await cancelWhenGracefulShutdown {
          while time.now < end {
            signal.yield()
            let next = (time.now + StoreRequest.keepaliveInterval).coalesced
            try await time.sleep(until: min(next, end))
          }
        }
        // A replica that shuts down must not send all its waiters to the next one at once.
        if time.now < end {
          signal.yield()
          try? await time.sleep(for: StoreRequest.keepaliveInterval * Double.random(in: 0...1))
        }
        signal.finish()
      }
      for await _ in events {
        try await write(hasWakeup.update { exchange(&$0, with: false) } ? "\n" : " ")
      }
    }
  }
}
