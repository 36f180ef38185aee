import Coordination
import Core
import Kubernetes
import Synchronization

/// The last things that happened to Pods, as this process saw them.
final class RecentEvents: Sendable {
  private let events = Mutex<[OperatorPage.Event]>([])

  static let capacity = 50
  /// Annotations may be long; more of one is not kept.
  private static let textLimit = 400

  /// The newest first.
  var all: [OperatorPage.Event] { events.withLock { $0 } }

  /// Notes an event; one that has happened to the same Pod and key before is counted.
  func add(_ event: OperatorPage.Event) {
    var event = event
    event.pod = String(event.pod.prefix(bytes: Self.textLimit))
    event.key = String(event.key.prefix(bytes: Self.textLimit))
    event.reason = event.reason.map { String($0.prefix(bytes: Self.textLimit)) }
    events.withLock { events in
      // Controllers try again and again.
      let same = events.firstIndex {
        $0.kind == event.kind && $0.pod == event.pod && $0.key == event.key
      }
      if let same { event.count += events.remove(at: same).count }
      events.insert(event, at: 0)
      if events.count > Self.capacity { events.removeLast() }
    }
  }

  /// Notes how an admission ended.
  func add(_ verdict: PodAdmission.Verdict, at time: Int) {
    let kind: OperatorPage.Event.Kind
    switch verdict.outcome {
    case .notGuarded, .dryRun: return
    case .granted, .reinvoked: kind = .admitted
    case .waiting: kind = .waiting
    default: kind = .refused
    }
    add(
      OperatorPage.Event(
        kind: kind, time: time, pod: verdict.pod, key: verdict.key?.description ?? "",
        reason: verdict.response.refusal?.message))
  }
}
