import ArgumentParser
import Core
import HTTPServer
import Logging
import NIOCore
import NIOPosix
import ObjectStore
import ServiceKit
import TestSupport

@testable import KeyValueServer

/// Sends raw bytes to a new service, and returns everything received until the connection closes.
func response(
  to request: String, from store: any ObjectStore,
  logger: Logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
  logsEveryRequest: Bool = false, tokens: ReloadingFile<TokenTable>? = nil
) async throws -> String {
  var options = try ServingOptions.parse(["--max-value-bytes", "1MiB"], environment: [:])
  options.logsEveryRequest = logsEveryRequest
  let service = KeyValueService(
    options: options, store: store, tokens: tokens, readiness: Readiness(),
    clock: SystemTime(), metrics: KeyValueMetrics(), logger: logger)
  let socket = try ListenSocket(.tcp(host: "127.0.0.1", port: 0), option: nil)
  guard let port = socket.address.port else { return "" }
  let descriptor = try socket.takeDescriptor()
  let group = MultiThreadedEventLoopGroup.singleton
  var limits = HTTPServerLimits()
  limits.headTimeout = .seconds(120)
  let server = HTTPServer(
    descriptor: descriptor, limits: limits, eventLoopGroup: group, logger: logger
  ) {
    _ = try await service.respond(to: $0)
  }
  return try await withThrowingTaskGroup(of: Void.self) { tasks in
    tasks.addTask { try await server.run() }
    defer { tasks.cancelAll() }
    let connection = try await RawConnection(port: port, keeping: .max)
    try await connection.write(request)
    let text = try await connection.textUntilClosed()
    await connection.close()
    return text
  }
}
