import Core
import JSON

/// An Event of the type `Warning`, as the API server lists it.
package struct WarningEvent: Sendable {
  /// The UID of the object that it is about.
  package let objectUID: String
  package let reason: String
  /// The controller that has published it. Kubernetes' own components can leave this empty.
  package let reporter: String
  /// At most 512 bytes.
  package let message: String
  /// Its `lastTimestamp` in RFC 3339, so that text order is time order. Events of `events.k8s.io` have none.
  package let time: String?

  package init(objectUID: String, reason: String, reporter: String, message: String, time: String?)
  {
    self.objectUID = objectUID
    self.reason = reason
    self.reporter = reporter
    self.message = message.utf8.count > 512 ? message.truncated(toBytes: 509) + "…" : message
    self.time = time
  }

  /// Passes each Warning Event of a namespace to `receive`, in the order of their names. The API server has no
  /// cache of Events, so each call makes it read all of the namespace's from etcd.
  ///
  /// - Parameter uid: Selects the Events about one object.
  /// - Throws: `KubernetesError` if the Events cannot be listed.
  package static func list(
    in namespace: String, about uid: String?, with client: KubernetesClient,
    _ receive: (WarningEvent) -> Void
  ) async throws(KubernetesError) {
    let selector = ObjectSelector(
      path: "/api/v1/namespaces/\(PercentEncoding.encode(namespace))/events", label: "",
      fields: "type=Warning" + (uid.map { ",involvedObject.uid=\($0)" } ?? ""))
    _ = try await client.list(selector) { event in
      guard let object = try? event.field("involvedObject", "uid")?.string,
        let message = try? event.field("message")?.string
      else { return }
      receive(
        WarningEvent(
          objectUID: object, reason: (try? event.field("reason"))?.string ?? "",
          reporter: (try? event.field("reportingComponent"))?.string ?? "", message: message,
          time: (try? event.field("lastTimestamp"))?.string))
    }
  }
}
