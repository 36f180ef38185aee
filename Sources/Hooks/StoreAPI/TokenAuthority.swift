/// Verifies and issues the bearer tokens of the store API.
package protocol TokenAuthority: Sendable {
  /// Returns the Pod that a token stands for, or nil if the token is invalid.
  ///
  /// - Throws: If that cannot be decided.
  func review(_ token: String) async throws -> AdmittedPod?

  /// Returns the namespace that a token was issued for, if that can be verified without a request.
  /// It only decides whose share of the reviews the token uses.
  func namespace(of token: String) -> String?

  /// Returns what the Pod gets with its next response. This does not fail: without a new token, the
  /// Pod keeps using its present one.
  func credentials(for pod: AdmittedPod, deadline: Duration) async -> SidecarCredentials
}
