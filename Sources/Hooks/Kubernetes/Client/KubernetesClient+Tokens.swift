import Core
package import JSON
import NIOHTTP1

/// The calls with which a webhook tells Pods where it is, and learns which Pod is calling.
extension KubernetesClient {
  /// Verifies a service account token with a TokenReview
  /// (https://kubernetes.io/docs/reference/kubernetes-api/authentication-resources/token-review-v1).
  ///
  /// - Returns: Nil unless the token is valid for `audience`.
  /// - Throws: `KubernetesError` if the review fails or takes longer than `timeout`. That says
  ///   nothing about the token.
  package func review(
    token: String, audience: String, timeout: Duration
  ) async throws(KubernetesError) -> TokenUser? {
    let review: JSONValue = [
      "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
      "spec": ["token": .string(token), "audiences": [.string(audience)]],
    ]
    let body = try await perform(
      Request(
        method: .POST, target: "/apis/authentication.k8s.io/v1/tokenreviews", body: review.encoded,
        timeout: timeout))
    guard let status = (try? JSONValue(parsing: body))?["status"] else {
      throw KubernetesError(.malformed, "the response is not a TokenReview")
    }
    return TokenUser(reviewStatus: status, audience: audience)
  }

  /// Returns the JSON Web Keys that verify service account tokens. Every service account may read
  /// them (https://kubernetes.io/docs/tasks/configure-pod-container/configure-service-account).
  ///
  /// - Throws: `.malformed` if the response is not a key set.
  package func tokenKeys() async throws(KubernetesError) -> [JSONValue] {
    let body = try await perform(
      Request(target: "/openid/v1/jwks", accept: "application/jwk-set+json", timeout: .seconds(3)))
    guard let keys = (try? JSONValue(parsing: body))?["keys"]?.array else {
      throw KubernetesError(.malformed, "the response is not a JSON Web Key Set")
    }
    return keys
  }

  /// Requests a token of a service account
  /// (https://kubernetes.io/docs/reference/kubernetes-api/authentication-resources/token-request-v1).
  ///
  /// - Parameters:
  ///   - audiences: If empty, those of the API server.
  ///   - lifetime: At least 10 minutes. The API server may shorten it.
  ///   - secret: A Secret in the same namespace, whose deletion revokes the token.
  /// - Throws: `.notFound` if there is no such account, or `.malformed` if the token is not a JWT.
  package func requestToken(
    of serviceAccount: String, in namespace: String, audiences: [String], lifetime: Duration,
    boundToSecret secret: String? = nil
  ) async throws(KubernetesError) -> ServiceAccountToken {
    var request: JSONValue = [
      "spec": [
        "audiences": .array(audiences.map(JSONValue.string)),
        "expirationSeconds": .number(String(lifetime.components.seconds)),
      ]
    ]
    request["spec"]?["boundObjectRef"] = secret.map {
      ["apiVersion": "v1", "kind": "Secret", "name": .string($0)]
    }
    let body = try await perform(
      Request(
        method: .POST,
        target: Self.path("serviceaccounts", serviceAccount, in: namespace) + "/token",
        body: request.encoded, timeout: .seconds(3)))
    let text = (try? JSONValue(parsing: body))?["status"]?["token"]?.string
    guard let token = text.flatMap(ServiceAccountToken.init) else {
      throw KubernetesError(.malformed, "the response is not a TokenRequest with a JWT")
    }
    return token
  }

  /// Creates a Secret without data unless it exists, and returns its UID. With server-side apply, RBAC
  /// can limit the right to this name.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 3 seconds.
  package func applyEmptySecret(
    _ name: String, in namespace: String
  ) async throws(KubernetesError) -> String {
    let secret: JSONValue = [
      "apiVersion": "v1", "kind": "Secret", "metadata": ["name": .string(name)], "type": "Opaque",
    ]
    let body = try await perform(
      Request(
        method: .PATCH,
        target: Self.path("secrets", name, in: namespace) + "?fieldManager=hippocampus",
        body: secret.encoded, contentType: "application/apply-patch+yaml", timeout: .seconds(3)))
    guard let uid = (try? JSONValue(parsing: body))?["metadata"]?["uid"]?.string else {
      throw KubernetesError(.malformed, "the response is not a Secret")
    }
    return uid
  }

  /// Deletes a Secret if it exists.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 3 seconds.
  package func deleteSecret(_ name: String, in namespace: String) async throws(KubernetesError) {
    _ = try await performIfFound(
      Request(
        method: .DELETE, target: Self.path("secrets", name, in: namespace), timeout: .seconds(3)))
  }

  /// Reads a Service's primary ClusterIP and the number of one of its ports.
  ///
  /// - Returns: A nil `clusterIP` for a headless Service, and a nil `port` if none has this name.
  /// - Throws: `.notFound` if there is no such Service.
  package func serviceAddress(
    _ name: String, in namespace: String, portName: String
  ) async throws(KubernetesError) -> (clusterIP: String?, port: Int?) {
    let body = try await perform(
      Request(target: Self.path("services", name, in: namespace), timeout: .seconds(5)))
    guard let spec = (try? JSONValue(parsing: body))?["spec"] else {
      throw KubernetesError(.malformed, "the response is not a Service")
    }
    let port = spec["ports"]?.array?.first { $0["name"]?.string == portName }
    return (
      spec["clusterIP"]?.string.flatMap { IPAddress($0)?.description }, port?["port"]?.integer
    )
  }
}
