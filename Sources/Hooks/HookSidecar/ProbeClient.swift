import Core
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit

/// A minimal HTTP client for the sidecar's probes. In `hostNetwork` Pods, the kubelet runs it as an
/// exec probe in the sidecar's container.
struct ProbeClient: Sendable {
  private let address: ListenAddress
  private let path: String
  private let timeout: Duration

  init(address: ListenAddress, path: String, timeout: Duration = .seconds(1)) {
    self.address = address
    self.path = path
    self.timeout = timeout
  }

  /// - Returns: The status code and the body without line breaks.
  /// - Throws: `FatalError` with the address if the request fails or times out.
  func fetch() async throws(FatalError) -> (status: Int, body: String) {
    let clock = ContinuousClock()
    let start = clock.now
    do {
      return try await exchange()
    } catch let error as FatalError {
      throw error
    } catch {
      let reason =
        clock.now - start < timeout ? Self.reason(error) : "timed out after \(timeout.text)"
      throw FatalError(
        "no response from the sidecar at \(address): \(reason)", code: .addressUnavailable)
    }
  }

  private static func reason(_ error: any Error) -> String {
    var error = error
    if let failure = error as? NIOConnectionError {
      guard let first = failure.connectionErrors.first else {
        return "the host name cannot be resolved"
      }
      error = first.error
    }
    guard let code = (error as? IOError)?.errnoCode else { return "it closed the connection" }
    return AbstractSocket.reason(code)
  }

  private func exchange() async throws -> (status: Int, body: String) {
    let channel = try await connect()
    // A frozen sidecar accepts the connection but never responds.
    let limit = channel.channel.eventLoop.scheduleTask(in: .init(timeout)) {
      channel.channel.close(promise: nil)
    }
    defer { limit.cancel() }
    return try await channel.executeThenClose { inbound, outbound in
      let head = HTTPRequestHead(
        version: .http1_1, method: .GET, uri: path,
        headers: ["Host": "localhost", "Connection": "close"])
      // Use a single write. The sidecar may respond and close after the head, so a second write
      // could fail.
      try await outbound.write(contentsOf: [.head(head), .end(nil)])
      var status = 0
      var body = ByteBuffer()
      for try await part in inbound {
        switch part {
        case .head(let head): status = Int(head.status.code)
        case .body(let bytes) where body.readableBytes < 4096: body.writeImmutableBuffer(bytes)
        case .body: break
        case .end: return (status, String(buffer: body).filter { !$0.isNewline })
        }
      }
      throw ChannelError.eof
    }
  }

  private typealias Client = NIOAsyncChannel<HTTPClientResponsePart, HTTPClientRequestPart>

  private func connect() async throws -> Client {
    let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .connectTimeout(.init(timeout))
    let initialize: @Sendable (any Channel) -> EventLoopFuture<Client> = { channel in
      channel.eventLoop.makeCompletedFuture {
        try channel.pipeline.syncOperations.addHTTPClientHandlers()
        return try Client(wrappingChannelSynchronously: channel)
      }
    }
    switch address {
    case .tcp(let host, let port):
      let host = host == "0.0.0.0" || host.isEmpty ? "127.0.0.1" : host
      return try await bootstrap.connect(host: host, port: port, channelInitializer: initialize)
    case .unix(let path):
      return try await bootstrap.connect(
        unixDomainSocketPath: path, channelInitializer: initialize)
    case .abstract(let name):
      return try await bootstrap.withConnectedSocket(
        AbstractSocket.connect(to: name), channelInitializer: initialize)
    }
  }
}

/// Connects to abstract Unix sockets; see unix(7).
///
/// The address length determines the name. SwiftNIO always passes a full-size address, so its zero
/// padding would become part of the name.
private enum AbstractSocket {
  /// Returns a connected, non-blocking descriptor that the caller must close.
  ///
  /// - Parameter name: The socket name without the leading zero byte.
  static func connect(to name: String) throws(FatalError) -> Int32 {
    let type = Int32(SOCK_STREAM.rawValue) | O_CLOEXEC | O_NONBLOCK
    let descriptor = socket(AF_UNIX, type, 0)
    guard descriptor >= 0 else { throw failure(name) }
    let result = withUnixAddress([0] + name.utf8) { Glibc.connect(descriptor, $0, $1) }
    guard result == 0 else {
      let error = failure(name)
      close(descriptor)
      throw error
    }
    return descriptor
  }

  private static func failure(_ name: String) -> FatalError {
    FatalError(
      "no response from the sidecar at unix:@\(name): \(reason(errno))", code: .addressUnavailable)
  }

  /// Describes the `errno` of a failed connection.
  static func reason(_ code: Int32) -> String {
    code == ECONNREFUSED || code == ENOENT
      ? "nothing is listening" : String(cString: strerror(code))
  }
}
