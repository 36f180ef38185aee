import NIOCore
import TestSupport

/// Runs a server that echoes its input, and sends "bye" after a half-close.
///
/// - Parameter response: A fixed response to send instead of the echo.
func withEchoServer(
  host: String = "127.0.0.2", response: String? = nil, _ body: (_ port: Int) async throws -> Void
) async throws {
  try await ScriptedServer.with(host: host) { peer in
    try await peer.channel.setOption(.allowRemoteHalfClosure, value: true).get()
    while let bytes = try await peer.readSome() {
      try await peer.write(response.map { ByteBuffer(string: $0) } ?? bytes)
    }
    try await peer.write("bye")
  } _: { server in
    try await body(server.port)
  }
}
