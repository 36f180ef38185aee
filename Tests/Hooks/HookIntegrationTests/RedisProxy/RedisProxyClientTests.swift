import Testing

/// The real executable with real servers and the clients that people use: Python's, `redis-cli`,
/// `redis-benchmark` and raw connections, in `Tests/RedisProxyClients`.
@Suite(.serialized) struct RedisProxyClientTests {
  @Test(arguments: [
    "test_clients", "test_leaks", "test_faults", "test_security", "test_addresses",
    "test_differential",
  ])
  func clientsSeeOneServer(_ module: String) async throws {
    try await PythonClients.run(
      module, in: "RedisProxyClients", executable: ("REDIS_PROXY", "redis-proxy"),
      environment: ["ROUNDS": "100"])
  }
}
