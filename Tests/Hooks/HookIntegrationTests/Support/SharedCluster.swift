import LocalKubelet
import LocalServers
import Testing

/// Gives all tests of a suite one cluster, `cluster()`.
struct SharedCluster: SuiteTrait, TestScoping {
  @TaskLocal static var current: LocalCluster?

  let configure: @Sendable (inout LocalCluster.Settings) -> Void

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    try await withCluster(configure) { cluster in
      try await Self.$current.withValue(cluster) { try await function() }
    }
  }
}

extension Trait where Self == SharedCluster {
  static func cluster(
    _ configure: @escaping @Sendable (inout LocalCluster.Settings) -> Void = { _ in }
  ) -> Self {
    SharedCluster(configure: configure)
  }
}

/// The cluster of the suite.
func cluster() throws -> LocalCluster { try #require(SharedCluster.current) }

/// The longest store timeouts that the hooks accept. A webhook passes them on to its sidecars.
let longStoreTimeouts = ["REDIS_TIMEOUT": "30s", "ETCD_TIMEOUT": "30s"]

/// Runs `body` in a cluster of its own, with every timeout too long to fire on a busy machine.
func withCluster<Result: Sendable>(
  _ configure: (inout LocalCluster.Settings) -> Void = { _ in },
  _ body: (LocalCluster) async throws -> Result
) async throws -> Result {
  var settings = LocalCluster.Settings(executables: .built)
  settings.hookEnvironment = longStoreTimeouts
  // The most that Kubernetes allows.
  settings.kubelet.webhookTimeoutSeconds = 30
  settings.kubelet.requestTimeoutSeconds = 120
  settings.kubelet.creationBackoff = .milliseconds(500)
  settings.kubelet.probePeriod = .milliseconds(100)
  configure(&settings)
  return try await withLocalCluster(settings, body)
}
