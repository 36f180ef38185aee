import Core
import LocalKubelet
import LocalServers
import LockHistories
import TestSupport

/// Simulates controllers that compete for one lock. Each Pod holds it briefly and writes to a
/// register that checks fencing tokens.
final class Contenders: Sendable {
  private struct State {
    var pods: [RunningPod] = []
    /// The UIDs of Pods with a frozen sidecar.
    var frozen: Set<String> = []
    /// Unexpected webhook responses.
    var violations: [String] = []
  }

  static let key = "faults"
  /// A third of this is the fence margin, the longest stall that a stopping Pod can tolerate.
  static let expiration = Soak.size(15, soaking: 6)

  let cluster: LocalCluster
  let register = FencedRegister()
  /// The environment of a sidecar whose wall clock jumps.
  private let jumpingClock: [String: String]
  private let state = Observed(State())
  private let start = ContinuousClock.now

  init(_ cluster: LocalCluster, jumpingClock: [String: String]) {
    self.cluster = cluster
    self.jumpingClock = jumpingClock
  }

  var now: Duration { .now - start }
  var violations: [String] { state.current.violations }
  /// The Pods that have not stopped.
  var livePods: [RunningPod] { state.current.pods.filter { $0.events.last?.event != .stopped } }
  /// The Pods that faults may target. Excludes the guardian and, in a normal run, frozen Pods.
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

  /// Runs one Pod after another until the task is cancelled.
  func contend(as number: Int, using random: inout SeededRandom) async {
    var round = 0
    while !Task.isCancelled {
      round += 1
      let pause = Duration.milliseconds(
        Int.random(in: 20...Soak.size(2000, soaking: 300), using: &random))
      // In a soak run, some Pods stay for two expirations, so that they must renew.
      let stays = Soak.isOn && Int.random(in: 0..<5, using: &random) == 0
      let time: Duration =
        stays
        ? .seconds(2 * Self.expiration)
        : .milliseconds(Int.random(in: Soak.size(1000, soaking: 100)...2000, using: &random))
      // Errors are expected; the next round follows. Only one contender uses `policy: wait`. With
      // two, the wait queue would never be empty and the webhook would grant nothing.
      try? await live("pod-\(number)-\(round)", waits: number == 0) { pod in
        try await Task.sleep(for: time)
        // Do not delete a Pod with a frozen sidecar: its supervisor must stop the application.
        _ = try await self.state.first { $0.frozen.contains(pod.uid) ? nil : true }
      }
      try? await Task.sleep(for: pause)
    }
  }

  /// Runs one Pod, whose application writes until `hold` returns.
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
      try admitted.appendSidecarArguments("--fence-margin-seconds", "\(Self.expiration / 3)")
      if waits { admitted.addToSidecars(jumpingClock) }
      let pod = try cluster.kubelet.start(admitted: admitted, warnings: warnings)
      state.update { $0.pods.append(pod) }
      return pod
    } catch let refusal as PodRefusal {
      // Only an unavailable store (500) and a held lock are valid reasons for a refusal.
      if refusal.code != 500, !refusal.message.contains("lock already taken") {
        state.update { $0.violations.append("\(refusal.code): \(refusal.message)") }
      }
      throw refusal
    }
  }

  /// Freezes a Pod's sidecar, but not its supervisor or application.
  func freeze(_ pod: RunningPod, for time: Duration) async {
    let isNew = state.update { $0.frozen.insert(pod.uid).inserted }
    guard isNew else { return }
    pod.signalSidecars(.stop)
    try? await Task.sleep(for: time)
    pod.signalSidecars(.resume)
    state.update { _ = $0.frozen.remove(pod.uid) }
  }

  private func isFrozen(_ pod: RunningPod) -> Bool { state.current.frozen.contains(pod.uid) }

  /// Simulates a Pod's application: polls the sidecar for the fencing token and writes with the
  /// last known one, even if the sidecar does not respond.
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
          register.record {
            $0.reports.append(.init(pod.uid, token: current, requestedAt: asked, respondedAt: now))
          }
        }
        if let token { register.write(token, by: pod.uid) }
      }
      try? await Task.sleep(for: .milliseconds(Soak.size(200, soaking: 50)))
    }
  }

  /// Wipes one Redis server while an unharmed "guardian" Pod has its lock and fencing counter on
  /// all other servers. That is the condition under which the guarantee holds.
  func empty(_ server: RedisServer) async throws {
    try await poll("the guardian is admitted") { () -> Void? in
      do {
        return try await self.live("guardian", waits: true) { pod in
          try await self.waitUntilReplicated(pod)
          try await server.restart(empty: true)
          // The next renewal restores both keys.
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
