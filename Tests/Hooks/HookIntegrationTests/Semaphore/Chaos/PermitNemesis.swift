import LocalKubelet
import LocalServers
import TestSupport

/// Injects seeded random faults into Pods, webhooks and the permit store.
struct PermitNemesis: Sendable {
  let contenders: PermitContenders
  let staleAfter: Duration
  private var random: SeededRandom

  init(to contenders: PermitContenders, staleAfter: Duration, seed: UInt64) {
    self.contenders = contenders
    self.staleAfter = staleAfter
    random = SeededRandom(seed: seed)
  }

  /// Injects `count` faults in quick succession, and returns once all have ended.
  mutating func inject(_ count: Int) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      // Always replace at least one Pod.
      let pod = try await eventually("a Pod runs") { [contenders] in contenders.running.first }
      group.addTask { try await pod.delete(gracePeriod: .seconds(5)) }
      for _ in 0..<count {
        try await Task.sleep(for: .milliseconds(Int.random(in: 50...350, using: &random)))
        try await injectFault(in: &group)
      }
    }
  }

  private mutating func injectFault(in group: inout ThrowingDiscardingTaskGroup<any Error>)
    async throws
  {
    // Usually pick a permit holder.
    let victims =
      Int.random(in: 0..<4, using: &random) == 0 ? contenders.livePods : contenders.running
    let pod = victims.randomElement(using: &random)
    switch (Int.random(in: 0..<22, using: &random), pod) {
    case (0..<4, let pod?): group.addTask { try await pod.delete(gracePeriod: .seconds(5)) }
    case (4..<7, let pod?): group.addTask { try await pod.killNode() }
    case (7..<10, let pod?): pod.killSidecar()
    case (10..<12, let pod?):
      freeze(pod, for: staleAfter * Double.random(in: 0.1...0.5, using: &random), in: &group)
    case (12..<18, let pod?):
      freeze(pod, for: staleAfter * Double.random(in: 1.2...1.8, using: &random), in: &group)
    case (18..<20, _):
      try await contenders.cluster.queue.restart()
    default:
      let webhook = contenders.cluster.hooks.randomElement(using: &random)
      try await webhook?.restart()
    }
  }

  private func freeze(
    _ pod: RunningPod, for time: Duration, in group: inout ThrowingDiscardingTaskGroup<any Error>
  ) {
    pod.signalSidecars(.stop)
    group.addTask {
      try? await Task.sleep(for: time)
      pod.signalSidecars(.resume)
    }
  }
}
