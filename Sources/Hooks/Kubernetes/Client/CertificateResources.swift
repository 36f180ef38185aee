import Core
import FoundationEssentials
import JSON
import NIOHTTP1

/// The Secret and the MutatingWebhookConfiguration of a webhook that manages its own certificates.
///
/// Every write is a compare-and-swap, which throws `.conflict` if another client wrote first. Every
/// error message names the verb and the resource.
package struct CertificateResources: Sendable {
  /// A Secret as it was read.
  package struct Secret: Sendable {
    /// The decoded values.
    package let data: [String: String]
    fileprivate let object: JSONObject

    /// Returns an annotation's value, or nil if it is not set.
    package func annotation(_ name: String) -> String? {
      object["metadata"]?["annotations"]?[name]?.string
    }
  }

  /// A MutatingWebhookConfiguration as it was read.
  package struct Configuration: Sendable {
    /// The decoded `caBundle` of each webhook; empty if it has none.
    package let bundles: [String]
    fileprivate let resourceVersion: String
  }

  private let client: KubernetesClient
  private let namespace: String
  private let secretName: String
  private let configurationName: String

  /// - Parameters:
  ///   - secret: The name of the Secret in `namespace`.
  ///   - configuration: The name of the MutatingWebhookConfiguration.
  package init(client: KubernetesClient, namespace: String, secret: String, configuration: String) {
    self.client = client
    self.namespace = namespace
    secretName = secret
    configurationName = configuration
  }

  /// The Secret's kind and name, for messages.
  package var secretDescription: String { "Secret \(namespace)/\(secretName)" }

  private var configurationDescription: String {
    "MutatingWebhookConfiguration \(configurationName)"
  }

  private var secretsPath: String {
    "/api/v1/namespaces/\(PercentEncoding.encode(namespace))/secrets"
  }

  private var secretPath: String { "\(secretsPath)/\(PercentEncoding.encode(secretName))" }

  private var configurationPath: String {
    KubernetesClient.webhookConfigurationPath(configurationName)
  }

  /// Reads the Secret consistently. Returns `nil` if it does not exist.
  package func secret() async throws(KubernetesError) -> Secret? {
    do throws(KubernetesError) {
      let object = try await send("get", secretDescription, .GET, secretPath)
      var data: [String: String] = [:]
      for (key, value) in object["data"]?.object?.members ?? [] { data[key] = Self.decode(value) }
      return Secret(data: data, object: object)
    } catch {
      if error.kind == .notFound { return nil }
      throw error
    }
  }

  /// Creates the Secret with the type `kubernetes.io/tls`.
  package func createSecret(data: [String: String]) async throws(KubernetesError) {
    let secret: JSONValue = [
      "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
      "metadata": ["name": .string(secretName)], "data": Self.encode(data),
    ]
    _ = try await send("create", secretDescription, .POST, secretsPath, body: secret.encoded)
  }

  /// Replaces the Secret's data and keeps its metadata, except for one annotation.
  package func update(
    _ secret: Secret, data: [String: String], removingAnnotation annotation: String?
  ) async throws(KubernetesError) {
    var object = JSONValue.object(secret.object)
    object["data"] = Self.encode(data)
    if let annotation { object["metadata"]?["annotations"]?[annotation] = nil }
    _ = try await send("update", secretDescription, .PUT, secretPath, body: object.encoded)
  }

  /// Reads the MutatingWebhookConfiguration consistently.
  ///
  /// - Throws: `.notFound` if it does not exist.
  package func configuration() async throws(KubernetesError) -> Configuration {
    let object = try await send("get", configurationDescription, .GET, configurationPath)
    guard let version = object["metadata"]?["resourceVersion"]?.string else {
      throw KubernetesError(.malformed, "\(configurationDescription) has no resource version")
    }
    let webhooks = object["webhooks"]?.array ?? []
    return Configuration(
      bundles: webhooks.map { Self.decode($0["clientConfig"]?["caBundle"]) },
      resourceVersion: version)
  }

  /// Sets the `caBundle` of every webhook, and changes nothing else.
  ///
  /// Pass `bundle` as PEM text. This call encodes it as Base64.
  package func setBundle(
    _ bundle: String, in configuration: Configuration
  ) async throws(KubernetesError) {
    var patch = JSONPatch()
    // The API server treats this as a precondition.
    patch.replace(JSONPointer("metadata", "resourceVersion")) {
      $0.string(configuration.resourceVersion)
    }
    for index in configuration.bundles.indices {
      patch.add(JSONPointer("webhooks", String(index), "clientConfig", "caBundle")) {
        $0.string(Data(bundle.utf8).base64EncodedString())
      }
    }
    _ = try await send(
      "patch", configurationDescription, .PATCH, configurationPath, body: patch.bytes)
  }

  private func send(
    _ verb: String, _ resource: String, _ method: HTTPMethod, _ path: String, body: [UInt8]? = nil
  ) async throws(KubernetesError) -> JSONObject {
    let request = KubernetesClient.Request(
      method: method, target: path, body: body,
      contentType: method == .PATCH ? "application/json-patch+json" : "application/json",
      maximumResponseBytes: 4 << 20, timeout: .seconds(5))
    do throws(KubernetesError) {
      let response = try await client.perform(request)
      guard let object = try? JSONValue(JSONDocument(parsing: response).root).object else {
        throw KubernetesError(.malformed, "the response is not a JSON object")
      }
      return object
    } catch {
      throw KubernetesError(error.kind, "cannot \(verb) \(resource): \(error.message)")
    }
  }

  private static func decode(_ value: JSONValue?) -> String {
    String(decoding: Data(base64Encoded: value?.string ?? "") ?? Data(), as: UTF8.self)
  }

  private static func encode(_ data: [String: String]) -> JSONValue {
    var object = JSONObject()
    for (key, text) in data { object[key] = .string(Data(text.utf8).base64EncodedString()) }
    return .object(object)
  }
}
