import Core
import HTTPClient
import NIOCore
import NIOHTTP1

/// Credentials of the EC2 instance's role, from IMDSv2.
///
/// See https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html.
struct InstanceCredentials: AWSCredentialSource {
  let name = "instance metadata"
  let environment: AWSEnvironment
  let httpClient: CredentialHTTPClient

  private static let path = "/latest/meta-data/iam/security-credentials/"

  func fetch() async throws(CredentialError) -> AWSCredentials? {
    if environment["AWS_EC2_METADATA_DISABLED"]?.lowercased() == "true" { return nil }
    let address =
      environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"]
      ?? (environment["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"]?.lowercased() == "ipv6"
        ? "http://[fd00:ec2::254]" : "http://169.254.169.254")
    guard let (origin, base) = HTTPOrigin.parse(address) else {
      throw CredentialError("AWS_EC2_METADATA_SERVICE_ENDPOINT is not an HTTP or HTTPS URL")
    }
    let serviceName = "the instance metadata service at \(origin)"
    // With a hop limit of 1, a Pod can connect, but the response to this request never arrives.
    let timeout = environment["AWS_METADATA_SERVICE_TIMEOUT"].flatMap { UInt8($0) } ?? 1
    let token: [UInt8]
    do throws(CredentialError) {
      let response = try await httpClient.send(
        origin,
        HTTPUpstreamRequest(
          .PUT, "\(base)/latest/api/token",
          headers: ["X-aws-ec2-metadata-token-ttl-seconds": "21600"],
          responseTimeout: .seconds(timeout)),
        serviceName: serviceName, attempts: 2)
      // The server at this address is not IMDS.
      guard response.status == 200 else { return nil }
      token = response.body
    } catch {
      // This is not an EC2 instance.
      return nil
    }
    let sessionToken = String(decoding: token.filter { $0 > 0x20 && $0 < 0x7f }, as: UTF8.self)
    let headers: HTTPHeaders = ["X-aws-ec2-metadata-token": sessionToken]
    let roles = try await httpClient.send(
      origin, HTTPUpstreamRequest(.GET, base + Self.path, headers: headers),
      serviceName: serviceName)
    // The instance has no role.
    if roles.status == 404 { return nil }
    guard roles.status == 200,
      let role = String(decoding: roles.body, as: UTF8.self)
        .split(whereSeparator: \.isNewline).first.map({ String($0).trimmingWhitespace() })
    else { throw CredentialError("\(serviceName) returned no role: status \(roles.status)") }
    let response = try await httpClient.send(
      origin,
      HTTPUpstreamRequest(
        .GET, base + Self.path + PercentEncoding.encode(role), headers: headers),
      serviceName: serviceName)
    guard response.status == 200 else {
      throw CredentialError("\(serviceName) refused the role \(role): status \(response.status)")
    }
    return try CredentialHTTPClient.parse(response.body, serviceName: serviceName)
  }
}
