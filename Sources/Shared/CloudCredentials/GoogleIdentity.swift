package import Core
import HTTPClient
import NIOHTTP1

/// Gets access tokens from the metadata server of GKE or Compute Engine.
///
/// See https://cloud.google.com/compute/docs/access/authenticate-workloads#applications.
package struct GoogleIdentity: Sendable {
  private let environment: [String: String]
  private let httpClient: CredentialHTTPClient
  private let time: any TimeSource

  package init(
    environment: [String: String], httpClient: CredentialHTTPClient, time: any TimeSource
  ) {
    self.environment = environment
    self.httpClient = httpClient
    self.time = time
  }

  /// - Throws: If there is no metadata server, or it gives no token.
  package func token() async throws(CredentialError) -> AccessToken {
    let host = environment["GCE_METADATA_HOST"] ?? "169.254.169.254"
    guard let origin = HTTPOrigin.parse("http://\(host)")?.origin else {
      throw CredentialError("GCE_METADATA_HOST is not of the form host[:port]")
    }
    let request = HTTPUpstreamRequest(
      .GET, "/computeMetadata/v1/instance/service-accounts/default/token",
      headers: ["Metadata-Flavor": "Google"])
    // Outside Google Cloud, retries would use up the caller's time.
    let response = try await httpClient.json(from: origin, request, attempts: 1)
    return try AccessToken(response: response, now: time.unixSeconds)
  }
}
