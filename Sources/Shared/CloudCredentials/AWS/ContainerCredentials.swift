import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import ServiceKit

/// Credentials from the container endpoint of ECS or EKS Pod Identity.
///
/// See https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html.
struct ContainerCredentials: AWSCredentialSource {
  let name = "container"
  let environment: AWSEnvironment
  let httpClient: CredentialHTTPClient

  /// The endpoints of ECS and EKS. Only these and loopback may receive the token without TLS.
  private static let trustedHosts = [
    "169.254.170.2", "169.254.170.23", "fd00:ec2::23", "localhost",
  ]

  func fetch() async throws(CredentialError) -> AWSCredentials? {
    guard let (origin, target) = try address() else { return nil }
    var headers = HTTPHeaders()
    headers.add(name: "Accept", value: "application/json")
    if let token = try token() { headers.add(name: "Authorization", value: token) }
    let serviceName = "the container credentials endpoint at \(origin)"
    let response = try await httpClient.send(
      origin, HTTPUpstreamRequest(.GET, target, headers: headers), serviceName: serviceName)
    guard response.status == 200 else {
      throw CredentialError("\(serviceName) responded with status \(response.status)")
    }
    return try CredentialHTTPClient.parse(response.body, serviceName: serviceName)
  }

  private func address() throws(CredentialError) -> (HTTPOrigin, String)? {
    if let path = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] {
      guard path.hasPrefix("/"), path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else {
        throw CredentialError("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI is not a path")
      }
      return (HTTPOrigin(usesTLS: false, host: "169.254.170.2"), path)
    }
    guard let address = environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] else { return nil }
    guard let url = try? ServerURL(address), url.scheme == "http" || url.scheme == "https",
      url.user == nil, url.fragment == nil
    else {
      throw CredentialError("AWS_CONTAINER_CREDENTIALS_FULL_URI is not an HTTP or HTTPS URL")
    }
    let origin = HTTPOrigin(usesTLS: url.scheme == "https", host: url.host, port: url.port)
    guard origin.usesTLS || Self.isTrusted(origin.host) else {
      throw CredentialError(
        "AWS_CONTAINER_CREDENTIALS_FULL_URI names the host \(origin.host): without TLS only "
          + "loopback and the endpoints of ECS and EKS are allowed")
    }
    return (origin, url.target)
  }

  private static func isTrusted(_ host: String) -> Bool {
    if trustedHosts.contains(host) || host == "::1" { return true }
    let parts = host.split(separator: ".", omittingEmptySubsequences: false)
    return parts.count == 4 && parts[0] == "127" && parts.allSatisfy { UInt8($0) != nil }
  }

  private func token() throws(CredentialError) -> String? {
    var token = environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
    if let file = environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] {
      do {
        token = try SmallFile.text(file).trimmingWhitespace()
      } catch {
        throw CredentialError("cannot read the container's token \(file)", cause: error)
      }
    }
    if let token, token.utf8.contains(where: { $0 < 0x20 || $0 == 0x7f }) {
      throw CredentialError(
        "the container's token contains a line break or another control character")
    }
    return token
  }
}
