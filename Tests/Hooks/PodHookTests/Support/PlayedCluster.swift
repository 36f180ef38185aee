import Coordination
import JSON
import LocalServers
import Logging
import NIOHTTP1
import NIOPosix
import ServiceKit

@testable import Kubernetes
@testable import PodHook

/// A real API server and the reaper beside it; the test plays users and kubelets.
struct PlayedCluster {
  let client: KubernetesClient
  let locks = MemoryLockStore()
  private let time = SystemTime()
  private static let home = "/api/v1/namespaces/default/pods"

  /// Runs `body` while the reaper looks after the cluster.
  static func with(_ body: (PlayedCluster) async throws -> Void) async throws {
    try await withLocalProcesses { processes in
      let server = try await processes.startKubernetesServer("--no-controllers")
      let cluster = PlayedCluster(
        client: KubernetesClient(
          try KubernetesAccess(
            kubeconfig: server.kubeconfig, readFile: ClusterConfiguration.readFile),
          eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
          readFile: ClusterConfiguration.readFile))
      try await withThrowingTaskGroup(of: Void.self) { group in
        let reaper = cluster.reaper
        group.addTask { try await reaper.run() }
        defer { group.cancelAll() }
        try await body(cluster)
      }
    }
  }

  private var reaper: PodReaper {
    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    return PodReaper(
      client: client, identity: WatchedPods.identity, holdings: LockHoldings(store: locks),
      usurpedLocks: nil,
      leadership: Leadership(
        locks, of: "test", candidate: "test", now: 0, time: time, logger: logger),
      events: PodEvents(
        client, as: EventReporter(controller: "test", instance: "test"), time: .init(time),
        wallClock: { "2026-11-21T09:00:00.000000Z" }, logger: logger),
      metrics: ReaperMetrics(), time: time, logger: logger)
  }

  /// Deletes Pods that run without their lock.
  var deletion: UsurpedPodDeletion {
    UsurpedPodDeletion(client: client, identity: WatchedPods.identity, locks: locks, time: time)
  }

  // MARK: Users

  /// Takes the lock of a key that is called like the Pod, then creates the Pod.
  ///
  /// - Parameter node: which kubelet has it; nil: none.
  func create(_ name: String, node: String?) async throws -> PodReference {
    let result = try await locks.acquire(
      key(name), as: Holder(pod: name, since: 0), ttl: .seconds(3600), deadline: deadline)
    guard case .granted(let lease) = result else { throw Ungranted() }
    let identity = WatchedPods.identity
    var pod: JSONValue = ["apiVersion": "v1", "kind": "Pod"]
    pod["metadata"] = [
      "name": .string(name), "annotations": [identity.keyAnnotation: .string(name)],
      "labels": [
        identity.managedLabel: "true", identity.lockIDLabel: .string(lease.token.publicID),
      ],
    ]
    pod["spec"] = [
      "initContainers": [
        ["name": .string(identity.containerName), "image": "hook:1", "restartPolicy": "Always"]
      ],
      "containers": [["name": "app", "image": "app:1"]],
    ]
    if let node { pod["spec"]?["nodeName"] = .string(node) }
    let answer = try await send(.POST, Self.home, pod)
    guard let uid = answer["metadata"]?["uid"]?.string else { throw Ungranted() }
    guard node != nil else { return PodReference(namespace: "default", name: name, uid: uid) }
    // The hand-over.
    _ = try await locks.extend(
      key(name), .init(token: lease.token), as: Holder(pod: name, podUID: uid, since: 0),
      ttl: .seconds(3600), deadline: deadline)
    try await report(name, "Running", ["running": ["startedAt": "2026-11-21T09:00:00Z"]])
    return PodReference(namespace: "default", name: name, uid: uid)
  }

  /// Does what its sidecar does in the end.
  func giveBack(_ name: String) async throws {
    let record = try await locks.inspect(key(name), podUID: nil, deadline: deadline).owner?.record
    guard let record else { throw Ungranted() }
    _ = try await locks.release(
      key(name), token: record.token, podUID: record.holder?.podUID, deadline: deadline)
  }

  /// Gives the lock of a Pod to another one, whose sidecar it is then.
  func usurp(_ name: String) async throws {
    try await giveBack(name)
    _ = try await locks.acquire(
      key(name), as: Holder(pod: "other", podUID: "other", since: 0), ttl: .seconds(3600),
      deadline: deadline)
  }

  func forceDeletion(of name: String) async throws {
    _ = try await send(.DELETE, "\(Self.home)/\(name)", ["gracePeriodSeconds": 0])
  }

  // MARK: Kubelets

  /// Ends a Pod that was deleted, and says so.
  func end(_ name: String) async throws {
    try await report(name, "Succeeded", ["terminated": ["exitCode": 0]])
    try await forceDeletion(of: name)
  }

  func report(_ name: String, _ phase: String, _ state: JSONValue) async throws {
    let container: JSONValue = ["name": "app", "containerID": "containerd://1", "state": state]
    _ = try await send(
      .PATCH, "\(Self.home)/\(name)/status",
      ["status": ["phase": .string(phase), "containerStatuses": [container]]])
  }

  // MARK: Looking

  private var deadline: Duration { time.now + .seconds(5) }

  private func key(_ name: String) -> NamespacedKey {
    NamespacedKey(namespace: "default", key: name)
  }

  func isLocked(_ name: String) async throws -> Bool {
    try await locks.inspect(key(name), podUID: nil, deadline: deadline).owner != nil
  }

  /// Waits until the lock of a Pod is free.
  /// - Returns: how long that took.
  func free(_ name: String) async throws -> Duration {
    let start = time.now
    try await withDeadline(.seconds(60), "the lock of \(name) is free") {
      while try await isLocked(name) { try await Task.sleep(for: .milliseconds(10)) }
    }
    return time.now - start
  }

  /// The reasons of a Pod's events.
  func events(of pod: PodReference) async throws -> [String] {
    let list = try await send(.GET, "/api/v1/namespaces/default/events", nil)
    return (list["items"]?.array ?? []).compactMap {
      $0["involvedObject"]?["uid"]?.string == pod.uid ? $0["reason"]?.string : nil
    }
  }

  private func send(
    _ method: HTTPMethod, _ target: String, _ body: JSONValue?
  ) async throws -> JSONValue {
    let isPatch = method == .PATCH
    return try JSONValue(
      parsing: await client.perform(
        .init(
          method: method, target: target, body: body?.encoded,
          contentType: isPatch ? "application/merge-patch+json" : "application/json")))
  }

  private struct Ungranted: Error {}
}
