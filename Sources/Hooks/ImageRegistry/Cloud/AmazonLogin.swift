import CloudCredentials
import Core
import Crypto
import FoundationEssentials
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1

/// Gets passwords for ECR with the credentials that an AWS SDK would find.
///
/// See https://docs.aws.amazon.com/AmazonECR/latest/APIReference/API_GetAuthorizationToken.html.
struct AmazonLogin: Sendable {
  private let environment: AWSEnvironment
  private let httpClient: CredentialHTTPClient
  private let time: any TimeSource
  private let credentials: CredentialCache<AWSCredentials>

  init(environment: AWSEnvironment, httpClient: CredentialHTTPClient, time: any TimeSource) {
    self.environment = environment
    self.httpClient = httpClient
    self.time = time
    credentials = CredentialCache(
      CredentialChain(environment, sessionName: "hippocampus", httpClient: httpClient), clock: time)
  }

  func password(region: String, apiHost: String) async throws(CredentialError) -> CloudPassword {
    // Other companies run the other partitions, and must not see a session token.
    let home = AWSPartition(region: environment.region ?? "")
    guard AWSPartition(region: region) == home else {
      throw CredentialError("the region \(region) is not in the partition of AWS_REGION")
    }
    let address = environment["AWS_ENDPOINT_URL_ECR"] ?? environment["AWS_ENDPOINT_URL"]
    guard let (origin, path) = HTTPOrigin.parse(address ?? "https://\(apiHost)") else {
      throw CredentialError("AWS_ENDPOINT_URL_ECR is not an HTTP or HTTPS URL")
    }
    let request = request(
      host: origin.authority, path: path + "/", region: region, try await credentials.current())
    let response = try await httpClient.json(from: origin, request)
    guard let entry = response["authorizationData"]?.elements.first,
      case let token = try entry.token("authorizationToken"), let login = Data(base64Encoded: token)
    else { throw CredentialError("\(origin) sent no valid authorizationData") }
    let now = time.unixSeconds
    let lifetime = entry.seconds("expiresAt").map { $0 - Double(now) }
    return CloudPassword(login, like: AccessToken(token, lifetime: lifetime, now: now))
  }

  private func request(
    host: String, path: String, region: String, _ credentials: AWSCredentials
  ) -> HTTPUpstreamRequest {
    let signature = SignatureV4(
      accessKeyID: credentials.accessKeyID, secret: credentials.secretAccessKey, region: region,
      service: "ecr", time: Int64(time.unixSeconds))
    let body = Array("{}".utf8)
    var headers: [(name: String, value: String)] = [
      ("host", host), ("content-type", "application/x-amz-json-1.1"),
      ("x-amz-date", signature.time),
      ("x-amz-target", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken"),
    ]
    if let token = credentials.sessionToken { headers.append(("x-amz-security-token", token)) }
    let authorization = signature.authorization(
      for: SignatureV4.Request(
        method: "POST", path: path, query: "", headers: headers,
        payloadHash: SHA256.hash(data: body).hexString))
    headers.append(("authorization", authorization))
    return HTTPUpstreamRequest(
      .POST, path, headers: HTTPHeaders(headers), body: .bytes([ByteBuffer(bytes: body)]),
      isIdempotent: true)
  }
}
