import Core
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import GRPCProtobuf
import Logging
import NIOCore
import SwiftProtobuf
import Synchronization

/// The gRPC connection to one member (server) of an etcd cluster, and that member's health.
final class EtcdEndpoint: Sendable {
  typealias Transport = HTTP2ClientTransport.Posix

  private struct State {
    var settings: TransportSettings?
    var transport = Result<Transport, EtcdError>.failure(EtcdError(.configuration, ""))
    /// When the member last failed, or nil while it is healthy.
    var failedAt: NIODeadline?
  }

  let address: EtcdAddress
  let name: String
  /// Runs this connection's tasks on its event loop, which avoids thread hops.
  let executor: EventLoopTaskExecutor
  private let configuration: EtcdConfiguration
  private let eventLoop: any EventLoop
  private let logger: Logger
  private let resolver: RefreshingResolver
  private let state = Mutex(State())
  /// Signals the health probe to start. Signals coalesce.
  private let failures: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation)

  init(
    _ address: EtcdAddress, _ configuration: EtcdConfiguration, on eventLoop: any EventLoop,
    logger: Logger
  ) {
    self.address = address
    self.configuration = configuration
    self.eventLoop = eventLoop
    executor = EventLoopTaskExecutor(eventLoop)
    name = address.description
    var logger = logger
    logger[metadataKey: "etcd.member"] = "\(address)"
    self.logger = logger
    failures = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    resolver = RefreshingResolver(lookup: configuration.lookup)
    state.withLock { _ = reloadTransport(&$0) }
  }

  /// When the member last failed, or nil while it is healthy.
  var failedAt: NIODeadline? { state.withLock { $0.failedAt } }

  /// The transport, or the reason that none could be created.
  private var transport: Result<Transport, EtcdError> { state.withLock { $0.transport } }

  func recordSuccess() {
    let wasFailing = state.withLock { state in
      defer { state.failedAt = nil }
      return state.failedAt != nil
    }
    if wasFailing { logger.info("etcd member recovered") }
  }

  func recordFailure(_ reason: String) {
    let now = NIODeadline.now()
    let isNew = state.withLock { state in
      defer { state.failedAt = now }
      return state.failedAt == nil
    }
    if isNew { logger.warning("etcd member failed", metadata: ["reason": "\(reason)"]) }
    failures.continuation.yield()
  }

  // MARK: Connection lifecycle

  /// Maintains the connection and probes a failing member, until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      if let transport = try? transport.get() {
        group.addTask(executorPreference: executor) { try? await transport.connect() }
      } else {
        failures.continuation.yield()
      }
      for await _ in failures.stream {
        repeat {
          resolver.refresh()
          // Only cancellation interrupts the sleep, and it also ends the stream.
          try? await Task.sleep(for: configuration.probeInterval)
          if Task.isCancelled { break }
          if let transport = replaceTransport() {
            group.addTask(executorPreference: executor) { try? await transport.connect() }
          }
          await probe()
        } while failedAt != nil
      }
      group.cancelAll()
    }
    state.withLock { state in
      state.transport = .failure(EtcdError(.unavailable, "the client has stopped"))
    }
  }

  /// Returns a new transport if the TLS files have changed or there is no transport yet.
  private func replaceTransport() -> Transport? {
    let (old, new) = state.withLock { state in
      let old = try? state.transport.get()
      return reloadTransport(&state) ? (old, try? state.transport.get()) : (nil, nil)
    }
    old?.beginGracefulShutdown()
    if old != nil { logger.info("TLS files changed; reconnecting") }
    return new
  }

  /// Reads the TLS files, and creates a transport if they have changed or there is none.
  ///
  /// - Returns: Whether a new transport was created.
  private func reloadTransport(_ state: inout State) -> Bool {
    do throws(EtcdError) {
      let settings = try TransportSettings(configuration, for: address)
      if settings == state.settings, case .success = state.transport { return false }
      let transport = try settings.transport(
        configuration, to: address, on: eventLoop, resolver: resolver)
      state.settings = settings
      state.transport = .success(transport)
      return true
    } catch {
      // Keep an existing connection if the files are unreadable, as during a rotation.
      if case .failure = state.transport {
        state.transport = .failure(error)
        state.failedAt = .now()
      }
      return false
    }
  }

  /// Marks the member healthy if it responds and has a leader.
  private func probe() async {
    switch await status(timeout: configuration.attemptTimeout) {
    case .success(let status): if status.leader != 0 { recordSuccess() }
    case .failure(let failure):
      // A member that rejects the request is still responding.
      if case .permanent = failure.kind { recordSuccess() }
    }
  }

  // MARK: Calls

  private var callOptions: CallOptions {
    var options = CallOptions.defaults
    options.waitForReady = false
    options.maxRequestMessageBytes = configuration.maximumMessageBytes
    options.maxResponseMessageBytes = configuration.maximumMessageBytes
    return options
  }

  /// Requests the member's status. The call needs no authentication.
  func status(timeout: Duration) async -> Result<Etcdserverpb_StatusResponse, AttemptFailure> {
    let result = try? await withDeadline(.now + timeout) {
      () -> Result<Etcdserverpb_StatusResponse, AttemptFailure> in
      await self.unaryCall(
        Etcdserverpb_Maintenance.Method.Status.descriptor, Etcdserverpb_StatusRequest(), token: nil)
    }
    return result ?? .failure(.timedOut(wasSent: false))
  }

  /// Sends one request and waits for its response. The caller enforces its deadline by cancellation.
  func unaryCall<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?
  ) async -> Result<Response, AttemptFailure> {
    let result: Result<Response, AttemptFailure> =
      switch transport {
      case .success(let transport):
        await unaryCall(method, request, metadata: .etcd(token: token), over: transport)
      case .failure(let error):
        .failure(AttemptFailure(.transient, error.message, mayHaveRun: false))
      }
    return result.mapError { Task.isCancelled ? .timedOut(wasSent: $0.mayHaveRun) : $0 }
  }

  private func unaryCall<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, metadata: Metadata, over transport: Transport
  ) async -> Result<Response, AttemptFailure> {
    func malformed(_ reason: String) -> Result<Response, AttemptFailure> {
      .failure(
        AttemptFailure(
          .permanent(.malformedResponse), "\(method.method): \(reason)", mayHaveRun: true))
    }
    var wasSent = false
    do {
      let bytes: Transport.Bytes = try ProtobufSerializer<Request>().serialize(request)
      return try await transport.withStream(descriptor: method, options: callOptions) {
        stream, _ -> Result<Response, AttemptFailure> in
        wasSent = true
        try await stream.outbound.write(contentsOf: [.metadata(metadata), .message(bytes)])
        await stream.outbound.finish()
        var response: Response?
        for try await part in stream.inbound {
          switch part {
          case .metadata: break
          case .message(let bytes):
            do {
              response = try ProtobufDeserializer<Response>().deserialize(bytes)
            } catch {
              return malformed("the response cannot be decoded")
            }
          case .status(let status, _):
            guard status.code == .ok else {
              return .failure(
                AttemptFailure(code: status.code, message: status.message, wasSent: true))
            }
            return response.map(Result.success)
              ?? malformed("the status is OK but there is no response")
          }
        }
        return .failure(
          AttemptFailure(.transient, "the response ended without a status", mayHaveRun: true))
      }
    } catch {
      return .failure(AttemptFailure(error, wasSent: wasSent))
    }
  }

  /// Sends one request and passes each response to `handle`, until that returns false.
  ///
  /// There is no deadline. Keepalive pings detect a member that has become unreachable.
  ///
  /// - Returns: The failure that ended the stream, or nil if `handle` stopped it.
  func stream<Request: Message, Response: Message>(
    _ method: MethodDescriptor, _ request: Request, token: String?, as response: Response.Type,
    handle: @escaping @Sendable (Response) async -> Bool
  ) async throws -> AttemptFailure? {
    let current: Transport
    switch transport {
    case .success(let transport): current = transport
    case .failure(let error): return AttemptFailure(.transient, error.message, mayHaveRun: false)
    }
    let bytes: Transport.Bytes = try ProtobufSerializer<Request>().serialize(request)
    do {
      return try await current.withStream(descriptor: method, options: callOptions) {
        stream, _ -> AttemptFailure? in
        try await stream.outbound.write(contentsOf: [
          .metadata(.etcd(token: token)), .message(bytes),
        ])
        for try await part in stream.inbound {
          switch part {
          case .metadata: break
          case .message(let bytes):
            let response = try ProtobufDeserializer<Response>().deserialize(bytes)
            guard await handle(response) else { return nil }
          case .status(let status, _):
            return AttemptFailure(
              code: status.code == .ok ? .unavailable : status.code,
              message: status.message.isEmpty ? "the stream ended" : status.message, wasSent: true)
          }
        }
        return AttemptFailure(.transient, "the stream ended without a status", mayHaveRun: true)
      }
    } catch {
      if Task.isCancelled { throw CancellationError() }
      return AttemptFailure(error, wasSent: true)
    }
  }
}

extension Metadata {
  /// The metadata of a request. `hasleader` makes a member without a leader fail at once instead of
  /// waiting for an election.
  fileprivate static func etcd(token: String?) -> Metadata {
    var metadata: Metadata = ["hasleader": "true"]
    if let token { metadata.addString(token, forKey: "token") }
    return metadata
  }
}
