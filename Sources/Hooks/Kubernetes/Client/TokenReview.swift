import Core
import JSON
import NIOHTTP1

/// The Pod that a service account token is bound to.
package struct PodIdentity: Sendable, Hashable {
  package let namespace: String
  package let uid: String

  package init(namespace: String, uid: String) {
    self.namespace = namespace
    self.uid = uid
  }

  /// Reads the status of a TokenReview. Returns nil unless the token is valid for `audience` and
  /// bound to a Pod.
  init?(reviewStatus status: JSONValue, audience: String) {
    // An authenticator that does not know audiences accepts a token without confirming them.
    guard status["authenticated"]?.bool == true,
      status["audiences"]?.array?.contains(.string(audience)) == true,
      let name = status["user"]?["username"]?.string?.split(separator: ":"), name.count == 4,
      name.starts(with: ["system", "serviceaccount"]),
      let uid = status["user"]?["extra"]?["authentication.kubernetes.io/pod-uid"]?.array?.first?
        .string
    else { return nil }
    self.init(namespace: String(name[2]), uid: uid)
  }
}

/// The calls with which a webhook tells Pods where it is, and learns which Pod is calling.
extension KubernetesClient {
  /// Verifies a service account token with a TokenReview
  /// (https://kubernetes.io/docs/reference/kubernetes-api/authentication-resources/token-review-v1).
  ///
  /// - Returns: Nil unless the token is valid for `audience` and bound to a Pod.
  package func review(
    token: String, audience: String
  ) async throws(KubernetesError) -> PodIdentity? {
    let review: JSONValue = [
      "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
      "spec": ["token": .string(token), "audiences": [.string(audience)]],
    ]
    let body = try await perform(
      Request(
        method: .POST, target: "/apis/authentication.k8s.io/v1/tokenreviews", body: review.encoded,
        timeout: .seconds(3)))
    guard let status = (try? JSONValue(parsing: body))?["status"] else {
      throw KubernetesError(.malformed, "the response is not a TokenReview")
    }
    return PodIdentity(reviewStatus: status, audience: audience)
  }

  /// Reads a Service's primary ClusterIP and the number of one of its ports.
  ///
  /// - Returns: A nil `clusterIP` for a headless Service, and a nil `port` if none has this name.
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
