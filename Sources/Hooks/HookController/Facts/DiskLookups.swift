import HookFacts
import Kubernetes

/// Repeats ``Lookup/disks(_:on:)`` for some Pods: soon after the nodes have changed, and otherwise less and less often.
struct DiskLookups: Sendable {
  /// An answer that this view has brought.
  struct Result {
    let pod: ManagedPod
    /// Nil if the lookup has failed.
    let usage: DiskClient.Usage?
    /// For how long the Pod has been looked up.
    let age: Duration
  }

  private struct Progress {
    let since: Duration
    var sentAt: Duration?
    var nodes: [String: NodeMounts] = [:]
  }

  private static let intervals = Duration.seconds(1)...Duration.seconds(10)

  /// By UID.
  private var pods: [String: Progress] = [:]

  /// Returns the new answers about `wanted`, and the lookups that are due. It forgets all other Pods.
  mutating func advance(_ wanted: [ManagedPod], on nodes: [String: NodeMounts], _ view: KeyView)
    -> (
      results: [Result], lookups: [Lookup], dueAt: Duration?
    )
  {
    var answers: [ObjectReference: Lookup.Answer] = [:]
    for case (.disks(let pod, _), let answer) in view.answers { answers[pod] = answer }
    let known = exchange(&pods, with: [:])
    var results: [Result] = []
    var lookups: [Lookup] = []
    var dueTimes: [Duration] = []
    for pod in wanted {
      var progress = known[pod.reference.uid] ?? Progress(since: view.now)
      let age = view.now - progress.since
      if let answer = answers[pod.reference] {
        results.append(Result(pod: pod, usage: answer.diskUsage, age: age))
      }
      if view.now >= Self.dueTime(of: progress, nodes) {
        lookups.append(.disks(pod.reference, on: nodes.mapValues(\.inUse)))
        progress.sentAt = view.now
        progress.nodes = nodes
      }
      dueTimes.append(Self.dueTime(of: progress, nodes))
      pods[pod.reference.uid] = progress
    }
    return (results, lookups, dueTimes.min())
  }

  private static func dueTime(of progress: Progress, _ nodes: [String: NodeMounts]) -> Duration {
    guard let sentAt = progress.sentAt else { return progress.since }
    let pause = progress.nodes == nodes ? (sentAt - progress.since) / 10 : .zero
    return sentAt + min(max(pause, intervals.lowerBound), intervals.upperBound)
  }
}
