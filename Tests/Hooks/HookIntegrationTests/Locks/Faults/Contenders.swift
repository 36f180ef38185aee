import Core
import LocalKubelet
import LocalServers
import LockHistories
import TestSupport

/// Controllers that each want one Pod to run, all of one key. Their Pods write a register that the
/// fencing token guards, hold the lock for a moment and end.
final class Contenders: Sendable {
  private struct State {
    var pods: [RunningPod] = []
    /// The UIDs of those whose sidecars stand still.
    var frozen: Set<String> = []
    /// What a webhook may not say.
    var faults: [String] = []
  }

  static let key = "faults"
  /// A third of it is the fence's margin: the longest stall that a stopping Pod may suffer.
  static let expiration = Soak.size(15, soaking: 6)

  let cluster: LocalCluster
  let register = GuardedRegister()
  /// The environment of a sidecar whose wall clock jumps.
  private let jumpingClock: [String: String]
  private let state = Observed(State())
  private let start = ContinuousClock.now

  init(_ cluster: LocalCluster, jumpingClock: [String: String]) {
    self.cluster = cluster
    self.jumpingClock = jumpingClock
  }

  var now: Duration { .now - start }
  var faults: [String] { state.current.faults }
  /// Those that are not gone.
  var livePods: [RunningPod] { state.current.pods.filter { $0.events.last?.event != .stopped } }
  /// Those that a nemesis may harm. That excludes the guardian and, in a normal run, frozen Pods.
  var victims: [RunningPod] {
    livePods.filter { $0.isAppRunning && $0.name.hasPrefix("pod-") && (Soak.isOn || !isFrozen($0)) }
  }
  /// How many Pods have written to the register.
  var writerCount: Int { Set(register.history.writes.map(\.holder)).count }

  /// The history, with what the kubelet saw of all Pods.
  var history: LockHistory {
    var history = register.history
    for pod in state.current.pods {
      history.runs += pod.appRuns.map {
        LockHistory.Run(pod.uid, from: $0.from - start, until: ($0.until ?? .now) - start)
      }
    }
    return history
  }

  /// Has one Pod after the other until the task is cancelled.
  func contend(as number: Int, using random: inout SeededRandom) async {
    var round = 0
    while !Task.isCancelled {
      round += 1
      let pause = Duration.milliseconds(
        Int.random(in: 20...Soak.size(2000, soaking: 300), using: &random))
      // Where there is time, some stay for two leases: they have to renew, or to give up.
      let stays = Soak.isOn && Int.random(in: 0..<5, using: &random) == 0
      let time: Duration =
        stays
        ? .seconds(2 * Self.expiration)
        : .milliseconds(Int.random(in: Soak.size(1000, soaking: 100)...2000, using: &random))
      // Refused, killed, or no webhook answered: the next one comes soon. One of them waits in line; with
      // two the line would never be empty, and the webhook grant nothing.
      try? await live("pod-\(number)-\(round)", waits: number == 0) { pod in
        try await Task.sleep(for: time)
        // Nobody hears of a node that stands still, so its Pod is not ended before the fence has
        // had its chance.
        let wasFrozen = self.isFrozen(pod)
        _ = try await self.state.first { $0.frozen.contains(pod.uid) ? nil : true }
        if wasFrozen { try await Task.sleep(for: .seconds(1)) }
      }
      try? await Task.sleep(for: pause)
    }
  }

  /// The life of one Pod: when its application runs it writes, until `hold` is over.
  func live(
    _ name: String, waits: Bool, _ hold: (RunningPod) async throws -> Void
  ) async throws {
    let pod = try await create(name, waits: waits)
    let runs = try await pod.wait(within: .seconds(600), "runs, or is gone") { events in
      if events.last?.event == .stopped { return false }
      return events.contains { $0.event == .appRunning } ? true : nil
    }
    guard runs else { return }
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await self.write(as: pod) }
      try await hold(pod)
      try await pod.delete(gracePeriod: .seconds(5))
    }
  }

  private func create(_ name: String, waits: Bool) async throws -> RunningPod {
    do {
      let object = guardedPod(
        name, key: Self.key, expiration: Self.expiration, policy: waits ? "wait" : "deny")
      var (admitted, warnings) = try await cluster.kubelet.admit(object)
      if waits { admitted.addToSidecars(jumpingClock) }
      let pod = try cluster.kubelet.start(admitted: admitted, warnings: warnings)
      state.update { $0.pods.append(pod) }
      return pod
    } catch let refusal as PodRefusal {
      // A store that is away is an error, a lock that is taken is none, and nothing else may be.
      if refusal.code != 500, !refusal.message.contains("lock already taken") {
        state.update { $0.faults.append("\(refusal.code): \(refusal.message)") }
      }
      throw refusal
    }
  }

  /// Freezes a Pod's sidecar, while its application goes on.
  func freeze(_ pod: RunningPod, for time: Duration) async {
    let isNew = state.update { $0.frozen.insert(pod.uid).inserted }
    guard isNew else { return }
    let from = now
    pod.signalSidecars(.stop)
    try? await Task.sleep(for: time)
    pod.signalSidecars(.resume)
    register.note { $0.freezes.append(.init(pod.uid, from: from, until: now)) }
    state.update { _ = $0.frozen.remove(pod.uid) }
  }

  private func isFrozen(_ pod: RunningPod) -> Bool { state.current.frozen.contains(pod.uid) }

  /// The application of a Pod: asks its sidecar for the fencing token now and then, and writes with the
  /// last one that it knows, whether the sidecar answers or not.
  func write(as pod: RunningPod) async {
    var token: UInt64?
    while !Task.isCancelled {
      if pod.isAppRunning {
        let asked = now
        let lock = try? await withDeadline(
          .milliseconds(Soak.size(1000, soaking: 300)), "the sidecar answers"
        ) {
          try await pod.lock()
        }
        if let lock, lock.held, let current = lock.fencingToken.flatMap({ UInt64(exactly: $0) }) {
          token = current
          register.note {
            $0.statements.append(.init(pod.uid, token: current, asked: asked, answered: now))
          }
        }
        if let token { register.write(token, by: pod.uid) }
      }
      try? await Task.sleep(for: .milliseconds(Soak.size(200, soaking: 50)))
    }
  }

  /// Loses all data of one Redis server while a Pod that nobody harms has the lock and its number on
  /// all others: what is guaranteed needs no more.
  func empty(_ server: RedisServer) async throws {
    try await poll("the guardian is admitted") { () -> Void? in
      do {
        return try await self.live("guardian", waits: true) { pod in
          try await self.waitUntilReplicated(pod)
          try await server.restart(empty: true)
          // The next renewal puts both back.
          try await self.waitUntilReplicated(pod)
        }
      } catch let refusal as PodRefusal where refusal.code == 500 {
        // The webhook reached no store.
        return nil
      } catch let error as LocalKubeletError where error.kind == .webhook {
        // The webhook was restarting.
        return nil
      }
    }
  }

  private func waitUntilReplicated(_ pod: RunningPod) async throws {
    let (cluster, key) = (cluster, "team-a/\(Self.key)")
    try await poll("all servers have the guardian's lock") {
      () -> Bool? in
      guard let token = try? await pod.lock().fencingToken else { return nil }
      for server in cluster.redis {
        let holder = try? await cluster.redisCLI(server, "GET", key).first
        let counter = try? await cluster.redisCLI(server, "GET", "_fence/\(key)").first
        guard let holder, holder.contains(pod.uid), let counter = counter.flatMap({ Int($0) }),
          counter >= token
        else { return nil }
      }
      return true
    }
  }
}
