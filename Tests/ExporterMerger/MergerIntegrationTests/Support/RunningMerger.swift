import AsyncHTTPClient
import Glibc
import LocalServers
import NIOCore
import NIOHTTP1

/// A running `exporter-merger` process.
struct RunningMerger: Sendable {
  let process: LocalProcess
  let port: Int

  var url: String { "http://127.0.0.1:\(port)/metrics" }

  /// Starts the merger and returns once it listens.
  ///
  /// A source times out only if the scraper sends a timeout of its own.
  static func start(
    _ arguments: [String], in processes: LocalProcesses
  ) async throws -> RunningMerger {
    let port = try FreePort.next()
    let process = try await processes.start(
      LocalProcess.Command(
        name: "exporter-merger", executable: "\(Repository.programs)/exporter-merger",
        arguments: [
          "--address", ":\(port)", "--lameduck", "0", "--timeout", "1h",
          "--termination-grace-period",
          "120s",
        ] + arguments))
    try await withDeadline(.seconds(60), "exporter-merger listens") {
      _ = try await process.line(containing: "\"Listening\"")
    }
    return RunningMerger(process: process, port: port)
  }

  struct Response: Sendable {
    let status: UInt
    let headers: HTTPHeaders
    let bytes: [UInt8]

    var text: String { String(decoding: bytes, as: UTF8.self) }
  }

  func get(
    _ path: String = "/metrics", headers: HTTPHeaders = [:], method: HTTPMethod = .GET
  ) async throws -> Response {
    var request = HTTPClientRequest(url: "http://127.0.0.1:\(port)\(path)")
    request.headers = headers
    request.method = method
    let response = try await HTTPClient.shared.execute(request, timeout: .seconds(120))
    let body = try await response.body.collect(upTo: 256 << 20)
    return Response(
      status: response.status.code, headers: response.headers, bytes: Array(body.readableBytesView))
  }
}
