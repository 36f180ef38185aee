import Core
import GRPCNIOTransportHTTP2Posix
import Logging
import NIOCore
import Synchronization

/// One member of the cluster: its connection, and whether it is well.
final class EtcdEndpoint: Sendable {
  typealias Transport = HTTP2ClientTransport.Posix

  private struct State {
    var material: TransportMaterial?
    var transport: Result<Transport, EtcdError>
    /// When the member failed last; nil while it is well.
    var failedAt: NIODeadline?
    var isEnded = false
  }

  let address: EtcdAddress
  let name: String
  let configuration: EtcdConfiguration
  private let eventLoop: any EventLoop
  /// Where all work for this connection is done, without a change of thread.
  let executor: EventLoopTaskExecutor
  let deadlines: CallDeadlines
  private let logger: Logger
  private let state: Mutex<State>
  /// Wakes the probing; one failure is as good as many.
  private let failures: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation)

  init(
    _ address: EtcdAddress, _ configuration: EtcdConfiguration, on eventLoop: any EventLoop,
    deadlines: CallDeadlines, logger: Logger
  ) {
    self.address = address
    self.configuration = configuration
    self.eventLoop = eventLoop
    executor = EventLoopTaskExecutor(eventLoop)
    self.deadlines = deadlines
    name = address.description
    var logger = logger
    logger[metadataKey: "etcd.member"] = "\(address)"
    self.logger = logger
    failures = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    var state = State(material: nil, transport: .failure(EtcdError(.configuration, "")))
    Self.renew(&state, configuration, address, eventLoop)
    self.state = Mutex(state)
  }

  /// When the member failed last; nil while it is well.
  var failedAt: NIODeadline? { state.withLock { $0.failedAt } }

  /// The connection, or why there is none.
  var transport: Result<Transport, EtcdError> { state.withLock { $0.transport } }

  func noteSuccess() {
    let wasFailing = state.withLock { state in
      defer { state.failedAt = nil }
      return state.failedAt != nil
    }
    if wasFailing { logger.info("Member of etcd is well again") }
  }

  func noteFailure(_ reason: String) {
    let now = NIODeadline.now()
    let isNew = state.withLock { state in
      defer { state.failedAt = now }
      return state.failedAt == nil
    }
    if isNew { logger.warning("Member of etcd failed", metadata: ["reason": "\(reason)"]) }
    failures.continuation.yield()
  }

  // MARK: The connection's life

  /// Keeps the connection, and probes the member while it fails, until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      if let transport = try? transport.get() {
        group.addTask(executorPreference: executor) { try? await transport.connect() }
      } else {
        failures.continuation.yield()
      }
      for await _ in failures.stream {
        repeat {
          // Ends early only by cancellation, after which the stream ends too.
          try? await Task.sleep(for: configuration.probeInterval)
          if Task.isCancelled { break }
          if let transport = renewTransport() {
            group.addTask(executorPreference: executor) { try? await transport.connect() }
          }
          await probe()
        } while failedAt != nil
      }
      group.cancelAll()
    }
    state.withLock { state in
      state.isEnded = true
      state.transport = .failure(EtcdError(.unavailable, "the client has ended"))
    }
  }

  /// Makes a new transport if the files have changed, or if there is none yet.
  private func renewTransport() -> Transport? {
    let (old, new) = state.withLock { state in
      let old = try? state.transport.get()
      return Self.renew(&state, configuration, address, eventLoop)
        ? (old, try? state.transport.get()) : (nil, nil)
    }
    old?.beginGracefulShutdown()
    if old != nil { logger.info("TLS files have changed: connecting anew") }
    return new
  }

  /// - Returns: whether there is something new.
  @discardableResult
  private static func renew(
    _ state: inout State, _ configuration: EtcdConfiguration, _ address: EtcdAddress,
    _ eventLoop: any EventLoop
  ) -> Bool {
    do throws(EtcdError) {
      let material = try TransportMaterial(configuration, for: address)
      if material == state.material, case .success = state.transport { return false }
      let transport = try material.transport(configuration, to: address, on: eventLoop)
      state.material = material
      state.transport = .success(transport)
      return true
    } catch {
      // Files that are just being replaced do not end a connection that there is.
      if case .failure = state.transport {
        state.transport = .failure(error)
        state.failedAt = .now()
      }
      return false
    }
  }

  /// Asks the member whether it serves and has a leader.
  private func probe() async {
    let answer: Result<Etcdserverpb_StatusResponse, AttemptFailure> = await exchange(
      Etcdserverpb_Maintenance.Method.Status.descriptor, Etcdserverpb_StatusRequest(),
      metadata: EtcdClient.metadata(token: nil),
      deadline: .now() + TimeAmount(configuration.attemptTimeout))
    switch answer {
    case .success(let status): if status.leader != 0 { noteSuccess() }
    case .failure(let failure):
      // It does answer, only not this question.
      if case .final = failure.kind { noteSuccess() }
    }
  }
}
