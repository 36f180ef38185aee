import Core
import JSON
import NIOHTTP1

/// What people see of a Pod with `kubectl describe`.
package struct PodEvent: Sendable, Hashable {
  package enum Severity: String, Sendable {
    case normal = "Normal"
    case warning = "Warning"
  }

  package let pod: PodReference
  /// One word in CamelCase, for machines.
  package let reason: String
  /// What was done, one word in CamelCase.
  package let action: String
  package let severity: Severity
  /// A sentence for people.
  package let note: String

  package init(
    _ pod: PodReference, reason: String, action: String, severity: Severity = .normal, note: String
  ) {
    self.pod = pod
    self.reason = reason
    self.action = action
    self.severity = severity
    self.note = note
  }
}

/// Who reports events.
package struct EventReporter: Sendable {
  /// Such as `example.com/controller`.
  package let controller: String
  /// Which of its processes.
  package let instance: String

  package init(controller: String, instance: String) {
    self.controller = controller
    self.instance = instance.isEmpty ? "unknown" : String(instance.prefix(128))
  }
}

extension KubernetesClient {
  private static let events = "/apis/events.k8s.io/v1/namespaces/"

  /// - Parameter time: now, in RFC 3339 with six digits behind the seconds.
  func create(
    _ event: PodEvent, name: String, by reporter: EventReporter, time: String
  ) async throws(KubernetesError) {
    var body = JSONWriter(reserving: 768)
    body.object {
      $0.field("apiVersion", "events.k8s.io/v1")
      $0.field("kind", "Event")
      $0.object("metadata") {
        $0.field("name", name)
        $0.field("namespace", event.pod.namespace)
      }
      $0.field("eventTime", time)
      $0.field("reportingController", reporter.controller)
      $0.field("reportingInstance", reporter.instance)
      $0.field("action", event.action)
      $0.field("reason", event.reason)
      $0.field("type", event.severity.rawValue)
      $0.field("note", event.note.prefix(utf8: 1024))
      $0.object("regarding") {
        $0.field("apiVersion", "v1")
        $0.field("kind", "Pod")
        $0.field("namespace", event.pod.namespace)
        $0.field("name", event.pod.name)
        $0.field("uid", event.pod.uid)
      }
    }
    let target = Self.events + PercentEncoding.encode(event.pod.namespace) + "/events"
    _ = try await perform(
      Request(method: .POST, target: target, body: body.bytes, timeout: .seconds(10)))
  }

  /// Says that an event has happened again.
  func `repeat`(
    _ event: PodEvent, name: String, count: Int, time: String
  ) async throws(KubernetesError) {
    var body = JSONWriter()
    body.object {
      $0.object("series") {
        $0.field("count", count)
        $0.field("lastObservedTime", time)
      }
    }
    let namespace = PercentEncoding.encode(event.pod.namespace)
    _ = try await perform(
      Request(
        method: .PATCH, target: Self.events + "\(namespace)/events/\(PercentEncoding.encode(name))",
        body: body.bytes, contentType: "application/merge-patch+json", timeout: .seconds(10)))
  }
}

extension String {
  /// As much of it as has so many bytes.
  fileprivate func prefix(utf8 count: Int) -> String {
    guard utf8.count > count else { return self }
    var end = utf8.index(utf8.startIndex, offsetBy: count)
    while end > startIndex, end.samePosition(in: unicodeScalars) == nil {
      end = utf8.index(before: end)
    }
    return String(self[..<end])
  }
}
