import AsyncHTTPClient
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

/// Graceful shutdown with requests in flight.
@Suite struct KeyValueShutdownTests {
  @Test func inFlightRequestsComplete() async throws {
    try await withKeyValueServer("--lameduck", "300s", "--termination-grace-period", "300s") {
      server, _ in
      try await PlainConnection.with(port: server.port) { upload in
        try await PlainConnection.with(port: server.port) { idle in
          try await idle.write("GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n")
          try await idle.text(containing: "OK")
          try await upload.write("PUT /v HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nhello")
          try await eventually("the upload is in flight") {
            try await server.metrics().sum("kvs_requests_in_flight") == 1 ? true : nil
          }
          server.process.signal(.terminate)
          // Readiness fails first, while requests are still served.
          try await eventually("it is not ready") {
            try await server.send(.GET, "/readyz").status == 503 ? true : nil
          }
          #expect(try await server.send(.GET, "/healthz").status == 200)
          // A second signal ends the lame duck period.
          server.process.signal(.terminate)
          _ = try await idle.textUntilClosed()
          try await upload.write("hello")
          let response = try await upload.textUntilClosed()
          #expect(response.hasPrefix("HTTP/1.1 200 ") && response.contains("connection: close"))
        }
      }
      let status = try await withDeadline(.seconds(120), "it ends") {
        try await server.process.waitForExit()
      }
      #expect(status == .exited(0), "\(server.process.output.suffix(5))")
    }
  }

  @Test func uploadsBeyondTheGracePeriodAreAborted() async throws {
    try await withLocalProcesses { processes in
      let server = try await processes.startKeyValueServer([
        "--lameduck", "0s", "--termination-grace-period", "500ms",
      ])
      _ = try await server.send(.PUT, "/v", "old")
      try await PlainConnection.with(port: server.port) { upload in
        try await upload.write("PUT /v HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nhello")
        try await eventually("the upload is in flight") {
          try await server.metrics().sum("kvs_requests_in_flight") == 1 ? true : nil
        }
        server.process.signal(.terminate)
        _ = try await upload.textUntilClosed()
      }
      _ = try await withDeadline(.seconds(120), "it ends") {
        try await server.process.waitForExit()
      }
      let next = try await processes.startKeyValueServer(store: server.store)
      #expect(try await next.send(.GET, "/v").text == "old")
    }
  }
}
