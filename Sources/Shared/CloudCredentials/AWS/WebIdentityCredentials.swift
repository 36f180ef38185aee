import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import ServiceKit
import XML

/// Credentials from IAM roles for service accounts (IRSA).
///
/// STS exchanges the token in `AWS_WEB_IDENTITY_TOKEN_FILE` for credentials of `AWS_ROLE_ARN`. See
/// https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRoleWithWebIdentity.html.
struct WebIdentityCredentials: AWSCredentialSource {
  let name = "web identity"
  let environment: AWSEnvironment
  let sessionName: String
  let httpClient: CredentialHTTPClient

  func fetch() async throws(CredentialError) -> AWSCredentials? {
    guard let file = environment["AWS_WEB_IDENTITY_TOKEN_FILE"] else { return nil }
    guard let role = environment["AWS_ROLE_ARN"] else {
      throw CredentialError("AWS_WEB_IDENTITY_TOKEN_FILE is set, and AWS_ROLE_ARN is not")
    }
    return try await Self.fetch(
      role: role, tokenFile: file, session: environment["AWS_ROLE_SESSION_NAME"] ?? sessionName,
      environment: environment, httpClient: httpClient)
  }

  /// Assumes a role. The token file is read on every call, because the kubelet rotates it.
  static func fetch(
    role: String, tokenFile: String, session: String, environment: AWSEnvironment,
    httpClient: CredentialHTTPClient
  ) async throws(CredentialError) -> AWSCredentials {
    let token: String
    do {
      token = try SmallFile.text(tokenFile).trimmingWhitespace()
    } catch {
      throw CredentialError("cannot read the web identity token \(tokenFile)", cause: error)
    }
    let (origin, path) = try endpoint(environment)
    let fields = [
      ("Action", "AssumeRoleWithWebIdentity"), ("Version", "2011-06-15"), ("RoleArn", role),
      ("RoleSessionName", session), ("WebIdentityToken", token),
    ]
    let form = fields.map { "\($0)=\(PercentEncoding.encode($1))" }.joined(separator: "&")
    let response = try await httpClient.send(
      origin,
      HTTPUpstreamRequest(
        .POST, path + "/",
        headers: ["Content-Type": "application/x-www-form-urlencoded", "Accept": "text/xml"],
        body: .bytes([ByteBuffer(string: form)]), isIdempotent: true),
      serviceName: "STS at \(origin)")
    return try read(response.body, status: response.status, origin: origin, role: role)
  }

  private static func endpoint(
    _ environment: AWSEnvironment
  ) throws(CredentialError) -> (HTTPOrigin, String) {
    let address =
      environment["AWS_ENDPOINT_URL_STS"] ?? environment["AWS_ENDPOINT_URL"]
      ?? environment.region.map { "https://" + AWSPartition.host(of: "sts", region: $0) }
      ?? "https://sts.\(AWSPartition.standard.domain)"
    guard let (origin, path) = HTTPOrigin.parse(address) else {
      throw CredentialError("AWS_ENDPOINT_URL_STS is not an HTTP or HTTPS URL")
    }
    return (origin, path)
  }

  private static func read(
    _ body: [UInt8], status: Int, origin: HTTPOrigin, role: String
  ) throws(CredentialError) -> AWSCredentials {
    let fields = try? XMLFields(body)
    let path = "AssumeRoleWithWebIdentityResult/Credentials"
    guard status == 200, let fields, let id = fields["\(path)/AccessKeyId"],
      let secret = fields["\(path)/SecretAccessKey"], let token = fields["\(path)/SessionToken"],
      let expires = fields["\(path)/Expiration"].flatMap(RFC3339Timestamp.seconds(parsing:))
    else {
      let code = fields?["Error/Code"] ?? "status \(status)"
      throw CredentialError(
        "STS at \(origin) refused to assume the role \(role): \(code.prefix(100))")
    }
    return AWSCredentials(
      accessKeyID: id, secretAccessKey: secret, sessionToken: token,
      expires: expires)
  }
}
