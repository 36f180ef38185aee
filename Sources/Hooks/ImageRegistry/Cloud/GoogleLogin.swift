import CloudCredentials
import Core
import FoundationEssentials
import HTTPClient
import JSON
import NIOHTTP1

/// Gets passwords for Artifact Registry from the metadata server of GKE or Compute Engine.
///
/// See https://cloud.google.com/artifact-registry/docs/docker/authentication#token.
struct GoogleLogin: Sendable {
  let environment: [String: String]
  let httpClient: CredentialHTTPClient
  let time: any TimeSource

  func password() async throws(CredentialError) -> CloudPassword {
    let host = environment["GCE_METADATA_HOST"] ?? "169.254.169.254"
    guard let origin = HTTPOrigin.parse("http://\(host)")?.origin else {
      throw CredentialError("GCE_METADATA_HOST is not of the form host[:port]")
    }
    let request = HTTPUpstreamRequest(
      .GET, "/computeMetadata/v1/instance/service-accounts/default/token",
      headers: ["Metadata-Flavor": "Google"])
    // Outside Google Cloud, retries would use up the admission's time.
    let response = try await httpClient.json(from: origin, request, attempts: 1)
    let token = try response.token("access_token")
    return CloudPassword(
      Data("oauth2accesstoken:\(token)".utf8), lifetime: response.seconds("expires_in"),
      now: time.unixSeconds)
  }
}
