import LocalKubelet
import LocalServers
import TestSupport

/// Injects faults into Pods, nodes and webhooks.
struct PodNemesis: Sendable {
  enum Fault: CaseIterable, Sendable {
    case nodeDies, sidecarDies
    /// Shorter than the fence margin, so it must be harmless.
    case sidecarFreezes
    case sidecarFreezesPastItsGrant
    case webhookRestarts
  }

  let contenders: Contenders
  let seed: UInt64

  /// Returns once all faults have ended.
  func run() async throws {
    var schedule = FaultSchedule<Fault>(
      soaking: [
        .nodeDies, .sidecarDies, .sidecarDies, .sidecarFreezes, .sidecarFreezesPastItsGrant,
        .sidecarFreezesPastItsGrant, .webhookRestarts,
      ], pauses: 500...Soak.size(1000, soaking: 4000), seed: seed)
    try await withThrowingDiscardingTaskGroup { group in
      while let step = schedule.next() {
        try await Task.sleep(for: step.pause)
        // A normal run has few faults, so it waits until there is a Pod to hit.
        var victim = contenders.victims.wrapping(step.victim)
        while victim == nil, !Soak.isOn {
          try await waitUntil("a Pod runs") { !contenders.victims.isEmpty }
          victim = contenders.victims.wrapping(step.victim)
        }
        let expiration = Duration.seconds(Contenders.expiration)
        switch (step.fault, victim) {
        case (.webhookRestarts, _):
          try await contenders.cluster.hooks.wrapping(step.victim)?.restart()
        case (.nodeDies, let pod?): try await pod.killNode()
        case (.sidecarDies, let pod?): pod.killSidecar()
        case (.sidecarFreezes, let pod?):
          group.addTask { await contenders.freeze(pod, for: expiration * (step.length / 4)) }
        case (.sidecarFreezesPastItsGrant, let pod?):
          group.addTask {
            await contenders.freeze(
              pod, for: expiration * (1.1 + step.length * (Soak.isOn ? 0.5 : 0.1)))
          }
        case (_, nil): break
        }
      }
    }
  }
}
