import Coordination
import Kubernetes
import Synchronization

/// A bounded list of the Pod admissions and changes of holder that this webhook replica saw,
/// for its status page.
final class RecentEvents: Sendable {
  private let events = Mutex<[OperatorPage.Event]>([])

  static let capacity = 50
  /// The maximum bytes kept per field, because annotations can be large.
  private static let textLimit = 400
  private static let reasonLimit = 1000

  /// Newest first.
  var all: [OperatorPage.Event] { events.withLock { $0 } }

  /// Adds an event. A repeat for the same Pod and key replaces the existing entry.
  func add(_ event: OperatorPage.Event) {
    var event = event
    event.pod = event.pod.truncated(toBytes: Self.textLimit)
    event.key = event.key.truncated(toBytes: Self.textLimit)
    event.reason = event.reason.map { $0.truncated(toBytes: Self.reasonLimit) }
    events.withLock { events in
      // A Pod that acquired at its admission needs no second entry. This never applies to a Pod
      // with a generated name, because its admission entry has only the name's prefix.
      let isImplied = events.contains {
        event.kind == .acquired && $0.kind == .admitted && $0.key == event.key
          && abs($0.time - event.time) <= 1 && $0.pod == event.pod
      }
      if isImplied { return }
      // Controllers retry refused Pods constantly.
      let repeatIndex = events.firstIndex {
        $0.key == event.key && $0.pod == event.pod && $0.kind == event.kind
      }
      if let repeatIndex {
        let earlier = events.remove(at: repeatIndex)
        // The API server can call a webhook twice for one Pod, so admissions are not counted.
        if event.kind != .admitted, event.kind != .waiting { event.count += earlier.count }
      }
      // A change of holder is noticed some time after it happened.
      events.insert(event, at: events.firstIndex { $0.time <= event.time } ?? events.count)
      if events.count > Self.capacity { events.removeLast() }
    }
  }

  /// Adds an event for an admission. `time` is Unix time in seconds.
  func add(_ verdict: PodAdmission.Verdict, at time: Int) {
    let kind: OperatorPage.Event.Kind
    switch verdict.outcome {
    case .notGuarded, .dryRun: return
    case .granted, .reinvoked: kind = .admitted
    case .waiting: kind = .waiting
    case .taken: kind = .refused("lock is held")
    case .exhausted: kind = .refused("no free permit")
    case .storeUnavailable: kind = .refused("store unavailable")
    case .misconfigured: kind = .refused("webhook misconfigured")
    case .cannotFence: kind = .refused("cannot be fenced")
    case .ambiguous, .windows: kind = .refused("unsupported Pod")
    default: kind = .refused("invalid annotation")
    }
    add(
      OperatorPage.Event(
        kind: kind, time: time, pod: verdict.pod, key: verdict.key?.description ?? "",
        reason: verdict.response.denial?.message))
  }
}
