import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// A network partition separates only the holder's node from the store.
@Suite(.serialized) struct PartitionTests {
  @Test(arguments: [false, true])
  func partitionedHolderStopsBeforeTheNextStarts(onEtcd: Bool) async throws {
    try await ConnectionRelay.with(onEtcd ? 1 : 3) { relays in
      try await withCluster {
        $0.redisCount = onEtcd ? 0 : relays.count
        $0.etcdCount = onEtcd ? relays.count : 0
      } _: { cluster in
        var (admitted, _) = try await cluster.kubelet.admit(
          guardedPod("cut-off", key: "partition", expiration: 24))
        // The largest margin for this lease: the order below survives a stall of 8 s.
        try admitted.appendSidecarArguments("--fence-margin-seconds", "8")
        let ports = cluster.redis.map(\.port) + cluster.etcd.map(\.port)
        let holder = try cluster.kubelet.start(
          admitted: reroute(admitted, from: ports, through: relays))
        try await holder.wait(for: .appRunning)
        let next = try await cluster.kubelet.create(
          guardedPod("next", key: "partition", policy: "wait"))

        for relay in relays { relay.set(.cut) }
        let stopped = try await holder.wait(for: .appStopped)
        let started = try await next.wait(for: .appRunning)
        #expect(stopped.at < started.at)
        #expect(holder.count(.appRunning) == 1)
      }
    }
  }

  /// Changes the Pod so that its sidecar reaches each server through a relay.
  private func reroute(
    _ pod: JSONValue, from ports: [Int], through relays: [ConnectionRelay]
  ) throws -> JSONValue {
    var sidecar = try #require(pod["spec"]?["initContainers"]?.array?.first)
    var arguments = try #require(sidecar["args"]?.array).compactMap(\.string)
    for (port, relay) in zip(ports, relays) where relay.forward(to: port) {
      arguments = arguments.map { $0.replacing(":\(port)", with: ":\(relay.port)") }
    }
    sidecar["args"] = .array(arguments.map(JSONValue.string))
    var pod = pod
    pod["spec"]?["initContainers"] = [sidecar]
    return pod
  }
}
