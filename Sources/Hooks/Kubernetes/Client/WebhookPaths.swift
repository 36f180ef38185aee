import Core
import JSON
import NIOHTTP1

/// The paths at which the API server calls the webhooks of a MutatingWebhookConfiguration.
package struct WebhookPaths: Sendable, Equatable {
  /// One webhook that is called through a Service.
  package struct Webhook: Sendable, Equatable {
    /// The value of `clientConfig.service.path`; empty if there is none.
    package var path: String
    /// Whether the API server reports a failed call, with its URL, to the user who caused it.
    package let reportsFailures: Bool
    /// The position in the configuration.
    let index: Int
  }

  package var webhooks: [Webhook]
  let resourceVersion: String
}

extension KubernetesClient {
  /// Reads the paths of a MutatingWebhookConfiguration consistently.
  ///
  /// - Parameter name: The configuration's name.
  /// - Returns: Nil if the configuration does not exist.
  /// - Throws: `KubernetesError` if the request fails or takes more than 5 seconds.
  package func webhookPaths(of name: String) async throws(KubernetesError) -> WebhookPaths? {
    let request = Request(
      target: Self.webhookConfigurationPath(name), maximumResponseBytes: 4 << 20,
      timeout: .seconds(5))
    guard let body = try await performIfFound(request) else { return nil }
    guard let object = try? JSONValue(JSONDocument(parsing: body).root),
      let version = object["metadata"]?["resourceVersion"]?.string
    else { throw KubernetesError(.malformed, "the response is not a webhook configuration") }
    let webhooks = (object["webhooks"]?.array ?? []).enumerated().compactMap { index, webhook in
      webhook["clientConfig"]?["service"].map { service in
        WebhookPaths.Webhook(
          path: service["path"]?.string ?? "",
          reportsFailures: webhook["failurePolicy"]?.string != "Ignore", index: index)
      }
    }
    return WebhookPaths(webhooks: webhooks, resourceVersion: version)
  }

  /// Writes the paths of a MutatingWebhookConfiguration, and changes nothing else.
  ///
  /// - Parameters:
  ///   - paths: The result of ``webhookPaths(of:)``, with the new paths.
  ///   - name: The configuration's name.
  /// - Throws: `.conflict` if the configuration has changed since it was read.
  package func setWebhookPaths(
    _ paths: WebhookPaths, of name: String
  ) async throws(KubernetesError) {
    var patch = JSONPatch()
    // The API server treats this as a precondition.
    patch.replace(JSONPointer("metadata", "resourceVersion")) { $0.string(paths.resourceVersion) }
    for webhook in paths.webhooks where !webhook.path.isEmpty {
      patch.add(JSONPointer("webhooks", String(webhook.index), "clientConfig", "service", "path")) {
        $0.string(webhook.path)
      }
    }
    _ = try await perform(
      Request(
        method: .PATCH, target: Self.webhookConfigurationPath(name), body: patch.bytes,
        contentType: "application/json-patch+json", maximumResponseBytes: 4 << 20,
        timeout: .seconds(5)))
  }

  static func webhookConfigurationPath(_ name: String) -> String {
    "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/"
      + PercentEncoding.encode(name)
  }
}
