import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// A network partition separates only the holder's node from the store.
@Suite(.serialized) struct PartitionTests {
  @Test(arguments: [false, true])
  func partitionedHolderStopsBeforeTheNextStarts(onEtcd: Bool) async throws {
    try await Partition(servers: onEtcd ? 1 : 3, isEtcd: onEtcd).expectHandover()
  }

  @Test func holderWithAnOrdinarySidecarStopsBeforeTheNextStarts() async throws {
    try await Partition(hookArguments: ["--enable-sidecar-containers=false"]).expectHandover()
  }
}

/// The partition happens in a phase in which the kubelet would not stop the application.
@Suite(.serialized) struct PodPhasePartitionTests {
  @Test func terminatingHolderIsKilledBeforeTheNextStarts() async throws {
    var partition = Partition()
    partition.holder["spec"]?["containers"] = [containerIgnoringSIGTERM]
    let holder = try await partition.expectHandover { holder in
      try await holder.waitForApplication(toPrint: "ready")
      holder.terminate(gracePeriod: .seconds(3600))
    }
    #expect(holder.exits.count == 1)
  }

  @Test func initContainerStopsBeforeTheNextStarts() async throws {
    var partition = Partition()
    partition.holder["spec"]?["initContainers"] = [container("migration", "sleep 1000")]
    let holder = try await partition.expectHandover()
    #expect(holder.exits.first?.container == "migration" && holder.count(.initialized) == 0)
  }
}

/// Cuts a lock's holder off from the store while another Pod waits for the lock.
private struct Partition {
  var servers = 1
  var isEtcd = false
  var hookArguments: [String] = []
  var holder = guardedPod("cut-off", key: "partition", expiration: 24)

  /// Expects that the holder is fenced before the other Pod's application starts.
  ///
  /// - Parameter prepare: Runs after the holder has started and before it is cut off.
  /// - Returns: The holder.
  @discardableResult
  func expectHandover(
    after prepare: (RunningPod) async throws -> Void = { _ in }
  ) async throws -> RunningPod {
    try await ConnectionRelay.with(servers) { relays in
      try await withCluster {
        $0.redisCount = isEtcd ? 0 : servers
        $0.etcdCount = isEtcd ? servers : 0
        $0.hookArguments = hookArguments
      } _: { cluster in
        var (admitted, _) = try await cluster.kubelet.admit(holder)
        // The largest margin for this expiration. The order below survives a stall of 8 s, or of a
        // third of that if the application ignores SIGTERM.
        try admitted.appendSidecarArguments("--fence-margin-seconds", "8")
        let ports = cluster.redis.map(\.port) + cluster.etcd.map(\.port)
        let holder = try cluster.kubelet.start(
          admitted: reroute(admitted, from: ports, through: relays))
        try await holder.wait(for: .appRunning)
        let next = try await cluster.kubelet.create(
          guardedPod("next", key: "partition", policy: "wait"))
        try await prepare(holder)

        for relay in relays { relay.set(.cut) }
        let stopped = try await holder.waitUntilFenced()
        let started = try await next.wait(for: .appRunning)
        #expect(stopped.at < started.at)
        #expect(holder.count(.appRunning) == 1 && !holder.isAppRunning)
        return holder
      }
    }
  }

  /// Changes the Pod so that its sidecar reaches each server through a relay.
  private func reroute(
    _ pod: JSONValue, from ports: [Int], through relays: [ConnectionRelay]
  ) throws -> JSONValue {
    var pod = pod
    for (port, relay) in zip(ports, relays) where relay.forward(to: port) {
      try pod.editSidecarArguments { arguments in
        arguments.map { $0.replacing(":\(port)", with: ":\(relay.port)") }
      }
    }
    return pod
  }
}
