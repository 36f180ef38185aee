import Core
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import GRPCProtobuf
import Logging
import NIOCore
import SwiftProtobuf
import Synchronization

/// The gRPC connection to one member (server) of an etcd cluster, on one event loop.
final class GRPCConnection: EtcdConnection {
  typealias Transport = HTTP2ClientTransport.Posix

  private struct State {
    var settings: TransportSettings?
    var transport = Result<Transport, EtcdError>.failure(EtcdError(.configuration, ""))
  }

  let executor: (any TaskExecutor)?
  private let address: EtcdAddress
  private let configuration: EtcdConfiguration
  private let eventLoop: any EventLoop
  private let logger: Logger
  private let resolver: RefreshingResolver
  private let state = Mutex(State())
  /// The transports that have yet to connect.
  private let newTransports = AsyncStream.makeStream(of: Transport.self)

  init(
    _ address: EtcdAddress, _ configuration: EtcdConfiguration, on eventLoop: any EventLoop,
    logger: Logger
  ) {
    self.address = address
    self.configuration = configuration
    self.eventLoop = eventLoop
    self.logger = logger
    executor = EventLoopTaskExecutor(eventLoop)
    resolver = RefreshingResolver(lookup: configuration.lookup)
    state.withLock { _ = reloadTransport(&$0) }
  }

  /// The transport, or the reason that none could be created.
  private var transport: Result<Transport, EtcdError> { state.withLock { $0.transport } }

  // MARK: Connection lifecycle

  func run() async {
    await withDiscardingTaskGroup { group in
      for await transport in newTransports.stream {
        group.addTask(executorPreference: executor) { try? await transport.connect() }
      }
      group.cancelAll()
    }
    state.withLock { state in
      state.transport = .failure(EtcdError(.unavailable, "the client has stopped"))
    }
  }

  func refresh() {
    resolver.refresh()
    guard let replaced = state.withLock({ reloadTransport(&$0) }) else { return }
    replaced.beginGracefulShutdown()
    logger.info("TLS files changed; reconnecting", metadata: ["etcd.member": "\(address)"])
  }

  /// Reads the TLS files, and creates a transport if they have changed or there is none.
  ///
  /// - Returns: The transport that was replaced, if any.
  private func reloadTransport(_ state: inout State) -> Transport? {
    let old = try? state.transport.get()
    do throws(EtcdError) {
      let settings = try TransportSettings(configuration, for: address)
      if settings == state.settings, old != nil { return nil }
      let transport = try settings.transport(
        configuration, to: address, on: eventLoop, resolver: resolver)
      state = State(settings: settings, transport: .success(transport))
      newTransports.continuation.yield(transport)
      return old
    } catch {
      // Keep an existing connection if the files are unreadable, as during a rotation.
      if old == nil { state.transport = .failure(error) }
      return nil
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
