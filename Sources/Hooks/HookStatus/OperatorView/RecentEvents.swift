import Coordination
import Core
package import PodContract
import Synchronization

/// A bounded list of the Pod admissions and changes of holder that this webhook replica saw,
/// for its status page.
package final class RecentEvents: Sendable {
  /// What the webhook decided about a Pod.
  package enum Admission: Sendable {
    case admitted, waiting
    /// The value is the cause in a few words.
    case refused(String)
  }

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

  /// Adds an event for an admission.
  ///
  /// - Parameters:
  ///   - key: `nil` if the Pod has no valid key.
  ///   - reason: The message of a refusal.
  ///   - time: Unix time in seconds.
  package func add(
    _ admission: Admission, pod: String, key: NamespacedKey?, reason: String?, at time: Int
  ) {
    let kind: OperatorPage.Event.Kind =
      switch admission {
      case .admitted: .admitted
      case .waiting: .waiting
      case .refused(let cause): .refused(cause)
      }
    add(.init(kind: kind, time: time, pod: pod, key: key?.description ?? "", reason: reason))
  }
}
