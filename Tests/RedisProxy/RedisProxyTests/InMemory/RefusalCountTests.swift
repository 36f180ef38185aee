import NIOCore
import Prometheus
import Testing

@testable import RedisProxy
@testable import RedisUpstream

/// Waiting and refused clients appear in the metrics, with the reason.
@Suite struct RefusalCountTests {
  /// The series of a metric that are not 0, by the value of their only label.
  private func series(_ name: String, _ proxy: InMemoryProxy) -> [String: Double] {
    let samples = MetricsReport(proxy.worker).families
      .filter { $0.name.text == name }.flatMap(\.samples)
    return Dictionary(
      uniqueKeysWithValues: samples.filter { $0.value != 0 }
        .map { ($0.labels.map(\.value).joined(separator: " "), $0.value) })
  }

  @Test func clientsWithoutAServerWaitAndThenTheirCommandIsRefused() throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(2) }
    proxy.stopServer(1)
    let clients = [try proxy.connect(), try proxy.connect()]
    try clients[0].send("GET a")
    try clients[1].send("BLPOP q 0")
    #expect(series("redis_waiting_clients", proxy) == ["shared": 1, "own": 1])
    #expect(series("redis_commands_refused_total", proxy) == [:])
    proxy.advance(by: .seconds(5))
    #expect(series("redis_waiting_clients", proxy) == [:])
    #expect(series("redis_commands_refused_total", proxy) == ["unreachable": 2])
    #expect(series("redis_clients_refused_total", proxy) == [:])
  }

  @Test func theReportsOfWorkersAreAddedUp() throws {
    let first = try InMemoryProxy()
    try first.connect().send("GET a")
    let second = try InMemoryProxy()
    try second.connect().send("GET a", "SET a b")
    var report = MetricsReport(first.worker)
    report.add(MetricsReport(second.worker))
    let commands = try #require(report.families.first { $0.name.text == "redis_commands_total" })
    #expect(commands.samples.map(\.value) == [2, 1])
  }

  @Test func aClientOverTheLimitWaitsAndIsRejected() throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(2) }
    while proxy.worker.registry.acquireSlot() {}
    let client = try proxy.connect()
    #expect(series("redis_waiting_clients", proxy) == ["admission": 1])
    proxy.advance(by: .seconds(4))
    #expect(try client.received() == "-ERR max number of clients reached\r\n")
    #expect(client.handler.router.wait == .none)
    #expect(series("redis_waiting_clients", proxy) == [:])
    #expect(series("redis_clients_refused_total", proxy) == ["client_limit": 1])
  }

  @Test(arguments: [
    (UpstreamFailure.unreachable("no connection in time"), RefusalReason.unreachable),
    (.refused("ERR max number of clients reached"), .serverFull),
    (.refused("WRONGPASS invalid username-password pair or user is disabled."), .credentials),
    (.refused("ERR invalid password"), .credentials),
    (.refused("LOADING Redis is loading the dataset in memory"), .server),
  ])
  func failuresMapToRefusalReasons(failure: UpstreamFailure, reason: RefusalReason) {
    #expect(RefusalReason(failure) == reason)
  }
}
