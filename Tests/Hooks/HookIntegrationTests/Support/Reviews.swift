import AsyncHTTPClient
import JSON
import NIOCore
import NIOHTTP1
import NIOSSL
import TestSupport

/// An AdmissionReview of the creation of a Pod.
func review(_ pod: JSONValue, uid: String = "705ab4f5-6393-11e8-b7cc-42010a800002") -> JSONValue {
  let kind: JSONValue = ["group": "", "version": "v1", "kind": "Pod"]
  return [
    "kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1",
    "request": [
      "uid": .string(uid), "kind": kind,
      "resource": ["group": "", "version": "v1", "resource": "pods"],
      "name": pod["metadata"]?["name"] ?? .null,
      "namespace": pod["metadata"]?["namespace"] ?? "default", "operation": "CREATE",
      "userInfo": ["username": "admin"], "object": pod, "oldObject": .null, "dryRun": false,
      "options": ["kind": "CreateOptions", "apiVersion": "meta.k8s.io/v1"],
    ],
  ]
}

extension CollectedResponse {
  /// The `response` of an AdmissionReview.
  var response: JSONValue? { (try? JSONValue(parsing: body))?["response"] }
}

/// Runs `body` with a client that trusts an authority.
///
/// - Parameter identity: the client's own certificate and key as PEM texts.
func withClient<Result: Sendable>(
  trusting authorityPath: String, identity: (certificate: String, key: String)? = nil,
  connections: Int = 8, _ body: (HTTPClient) async throws -> Result
) async throws -> Result {
  var tls = TLSConfiguration.makeClientConfiguration()
  tls.trustRoots = .file(authorityPath)
  if let identity {
    tls.certificateChain = try NIOSSLCertificate.fromPEMBytes(Array(identity.certificate.utf8))
      .map { .certificate($0) }
    tls.privateKey = .privateKey(
      try NIOSSLPrivateKey(bytes: Array(identity.key.utf8), format: .pem))
  }
  var configuration = HTTPClient.Configuration(tlsConfiguration: tls)
  configuration.timeout.connect = .seconds(120)
  configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = connections
  configuration.connectionPool.retryConnectionEstablishment = false
  return try await HTTPClient.withHTTPClient(configuration: configuration, body)
}
