import JSON

/// The service account that a token belongs to, and the Pod that it is bound to.
package struct TokenUser: Sendable, Hashable {
  package let namespace: String
  package let serviceAccount: String
  /// Nil if the token is not bound to a Pod.
  package let pod: ObjectReference?

  /// Reads the status of a TokenReview. Returns nil unless the token is a service account's, and is
  /// valid for `audience`.
  init?(reviewStatus status: JSONValue, audience: String) {
    // An authenticator that does not know audiences accepts a token without confirming them.
    guard status["authenticated"]?.bool == true,
      status["audiences"]?.array?.contains(.string(audience)) == true,
      let name = status["user"]?["username"]?.string?.split(separator: ":"), name.count == 4,
      name.starts(with: ["system", "serviceaccount"])
    else { return nil }
    namespace = String(name[2])
    serviceAccount = String(name[3])
    func extra(_ name: String) -> String? {
      status["user"]?["extra"]?["authentication.kubernetes.io/\(name)"]?.array?.first?.string
    }
    if let podName = extra("pod-name"), let uid = extra("pod-uid") {
      pod = ObjectReference(namespace: namespace, name: podName, uid: uid)
    } else {
      pod = nil
    }
  }
}
