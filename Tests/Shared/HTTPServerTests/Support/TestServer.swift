import Core
import Glibc
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceLifecycle
import TestSupport

@testable import HTTPServer
@testable import LocalServers

/// An `HTTPServer` on a free port.
struct TestServer: Sendable {
  let port: Int
  let refusals = Observed<[UInt]>([])
  private let group: ServiceGroup

  private init(
    _ change: (inout HTTPServerLimits) -> Void, tls: HTTPServer.TLSHandlerFactory?,
    _ respond: @escaping HTTPServer.Responder
  ) throws {
    var limits = HTTPServerLimits()
    // A timeout fires only in a test that shortens it.
    limits.headTimeout = .hours(1)
    limits.idleTimeout = .hours(1)
    limits.evictionTime = .hours(1)
    change(&limits)
    let (descriptor, port) = try Self.listen()
    self.port = port
    let logger = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
    let server = HTTPServer(
      descriptor: descriptor, limits: limits, tls: tls,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger,
      onRefusal: { [refusals] status in refusals.update { $0.append(status.code) } },
      respond: respond)
    group = ServiceGroup(services: [server], logger: logger)
  }

  /// Begins a graceful shutdown.
  func stop() async { await group.triggerGracefulShutdown() }

  func connect(isReading: Bool = true) async throws -> RawConnection {
    try await RawConnection(port: port, isReading: isReading)
  }

  /// Sends `text` on a new connection and returns everything received until it closes.
  func exchange(_ text: String) async throws -> String {
    let client = try await connect()
    try await client.write(text)
    return try await client.textUntilClosed()
  }

  private static func listen() throws -> (Int32, port: Int) {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
    var size = socklen_t(MemoryLayout<sockaddr_in>.size)
    let isBound = withUnsafeMutableBytes(of: &address) { bytes in
      guard let start = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self) else {
        return false
      }
      return bind(descriptor, start, size) == 0 && Glibc.listen(descriptor, 64) == 0
        && getsockname(descriptor, start, &size) == 0
    }
    guard isBound else { throw LocalServersError(.system, "cannot bind a port") }
    return (descriptor, Int(UInt16(bigEndian: address.sin_port)))
  }

  /// Runs `body` with a server, for at most two minutes.
  static func with(
    _ change: (inout HTTPServerLimits) -> Void = { _ in },
    tls: HTTPServer.TLSHandlerFactory? = nil,
    respond: @escaping HTTPServer.Responder,
    _ body: @escaping @Sendable (TestServer) async throws -> Void
  ) async throws {
    let server = try TestServer(change, tls: tls, respond)
    try await withDeadline(.seconds(120), "the test body finishes") {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await server.group.run() }
        defer { group.cancelAll() }
        try await body(server)
      }
    }
  }
}

@Sendable func respondOK(_ exchange: HTTPExchange) async throws {
  try await exchange.respond(HTTPServerResponseHead(.ok), ByteBuffer(string: "OK"))
}
