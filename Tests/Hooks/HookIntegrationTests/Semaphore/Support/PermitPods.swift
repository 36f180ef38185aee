import AsyncHTTPClient
import JSON
import LocalKubelet
import TestSupport
import Testing

/// The annotations' names.
func permitAnnotation(_ short: String, variant: String? = nil) -> String {
  "\(variant.map { "\($0)." } ?? "")\(HookProgram.atLeastSemaphore.domain)/\(short)"
}

/// A bare Pod that needs a permit.
func permitPod(
  _ name: String, key: String, length: Int, expiration: Int = 120, policy: String? = nil
) -> JSONValue {
  var pod = plainPod(name)
  pod.addPermitAnnotations(of: key, length: length, expiration: expiration, policy: policy)
  return pod
}

extension JSONValue {
  /// Adds the annotations by which a Pod needs a permit.
  mutating func addPermitAnnotations(
    of key: String, length: Int, expiration: Int = 120, policy: String? = nil,
    variant: String? = nil
  ) {
    var annotations = self["metadata"]?["annotations"] ?? [:]
    annotations[permitAnnotation("at-least-semaphore-pod", variant: variant)] = "true"
    annotations[permitAnnotation("key", variant: variant)] = .string(key)
    annotations[permitAnnotation("length", variant: variant)] = .string(String(length))
    annotations[permitAnnotation("expiration", variant: variant)] = .string(String(expiration))
    if let policy {
      annotations[permitAnnotation("policy", variant: variant)] = .string(policy)
    }
    self["metadata"]?["annotations"] = annotations
  }
}

extension RunningPod {
  /// The value of a metric of this Pod's only sidecar.
  func metric(_ name: String) async throws -> Double {
    let port = try #require(probePorts.values.first)
    let page = try await HTTPClient.shared.get("http://127.0.0.1:\(port)/metrics")
    let metrics = try ScrapedMetrics(page.text)
    #expect(try metrics.undocumentedMetrics(of: "at-least-semaphore-pod-hook") == [])
    return metrics.sum(name)
  }

  /// Waits until the store has accepted a heartbeat that was sent after this call.
  func nextHeartbeat() async throws {
    let name = "permit_heartbeats_total"
    let known = try await metric(name)
    // The next one may be under way already.
    try await poll("\(self.name) sends two heartbeats") {
      try await self.metric(name) >= known + 2 ? true : nil
    }
  }
}
