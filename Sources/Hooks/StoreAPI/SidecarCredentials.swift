package import Coordination

/// What the webhook tells a sidecar with a response, so that it depends neither on its Pod's service
/// account nor, for renewals, on the webhook.
package struct SidecarCredentials: Sendable, Equatable, Codable {
  /// A token that replaces the present one.
  package var token: String?
  /// The Lease that the token can change once the Pod holds its lock or permit.
  package var lease: HolderLease?
  /// The webhook's time of day in Unix milliseconds, which a Lease's `renewTime` follows.
  package var time: Int?
  /// The IDs of the present and the new token, as far as they can renew. They are not sent.
  package var credentialIDs: [String] = []

  private enum CodingKeys: CodingKey {
    case token, lease, time
  }

  package init() {}
}
