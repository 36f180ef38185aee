import Glibc
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ServiceKit

extension RawConnection {
  /// Runs `body` with a connection that closes when the server does, or else after `body`.
  static func with<Result: Sendable>(
    _ address: ListenAddress, _ body: (RawConnection) async throws -> Result
  ) async throws -> Result {
    let connection = try await RawConnection { bootstrap in
      let bootstrap = bootstrap.channelOption(.allowRemoteHalfClosure, value: false)
      switch address {
      case .tcp(let host, let port):
        return bootstrap.connect(host: host.isEmpty ? "127.0.0.1" : host, port: port)
      case .unix(let path): return bootstrap.connect(unixDomainSocketPath: path)
      case .abstract(let name):
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
        let result = withUnixAddress([0] + name.utf8) { Glibc.connect(descriptor, $0, $1) }
        try #require(result == 0)
        return bootstrap.withConnectedSocket(descriptor)
      }
    }
    do {
      let result = try await body(connection)
      await connection.close()
      return result
    } catch {
      await connection.close()
      throw error
    }
  }
}
