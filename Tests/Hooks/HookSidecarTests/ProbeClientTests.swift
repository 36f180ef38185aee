import Glibc
import Logging
import NIOCore
import NIOHTTP1
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar

@Suite(.timeLimit(.minutes(2))) struct ProbeClientTests {
  private func serve(
    _ address: ListenAddress, _ body: (ListenAddress) async throws -> Void
  ) async throws {
    let quiet = Logger(label: "quiet") { _ in SwiftLogNoOpLogHandler() }
    var routes = MonitorRoutes()
    routes.add("/startupz/1") { _ in .text("open") }
    routes.add("/held/1") { _ in .text("the lock is not held", status: .serviceUnavailable) }
    // Longer than a busy machine may take between two steps of the client.
    var limits = MonitorServer.Limits()
    limits.headTimeout = .seconds(100)
    let server = try MonitorServer(
      name: "probes", address: address, option: "probe-address", limits: limits, logger: quiet,
      respond: routes.respond)
    let group = ServiceGroup(configuration: .init(services: [server], logger: quiet))
    async let ended: Void = group.run()
    try await body(server.address)
    await group.triggerGracefulShutdown()
    try await ended
  }

  @Test(arguments: [
    ListenAddress.abstract(name: "probe-check-test-\(getpid())"), .tcp(host: "0.0.0.0", port: 0),
    .tcp(host: "127.0.0.1", port: 0),
  ])
  func returnsTheSidecarsResponse(address: ListenAddress) async throws {
    try await serve(address) { address async throws in
      func fetch(_ path: String) async throws -> (status: Int, body: String) {
        try await ProbeClient(address: address, path: path, timeout: .seconds(100)).fetch()
      }
      #expect(try await fetch("/startupz/1") == (200, "open"))
      #expect(try await fetch("/held/1") == (503, "the lock is not held"))
      #expect(try await fetch("/startupz/2").status == 404)
    }
  }

  @Test func failsIfNothingListens() async {
    let check = ProbeClient(
      address: .abstract(name: "nobody-listens-\(getpid())"), path: "/", timeout: .seconds(30))
    await #expect(throws: (any Error).self) { try await check.fetch() }
  }

  /// As with a frozen sidecar, the connection is accepted but no response comes.
  @Test func failsWithoutAResponse() async throws {
    try await withScriptedServer({ try await $0.waitForEnd() }) { port in
      let check = ProbeClient(
        address: .tcp(host: "127.0.0.1", port: port), path: "/", timeout: .milliseconds(200))
      _ = await #expect(throws: (any Error).self) { try await check.fetch() }
    }
  }
}
