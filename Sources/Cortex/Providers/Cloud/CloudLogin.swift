import CloudCredentials
import Core
import Crypto
import HTTPClient
import LLMProtocols
import NIOCore
import NIOHTTP1
import ServiceKit

/// Authorizes a provider's requests with the identity that a cloud gives the process.
///
/// It is configured by the environment variables of the clouds' SDKs.
enum CloudLogin: Sendable {
  case signature(CredentialCache<AWSCredentials>, region: String, CloudEndpoint)
  case bearer(CredentialCache<AccessToken>)

  /// - Throws: If the AWS region is unknown.
  init(_ endpoint: CloudEndpoint, proxies: ProxyRules?, eventLoopGroup: any EventLoopGroup)
    throws(CredentialError)
  {
    let environment = ProcessEnvironment.current.filter { !$0.value.isEmpty }
    let time = SystemTime()
    let client = CredentialHTTPClient(
      eventLoopGroup: eventLoopGroup,
      authorityFile: endpoint.cloud == .aws ? environment["AWS_CA_BUNDLE"] : nil, proxies: proxies)
    switch endpoint.cloud {
    case .aws:
      let variables = AWSEnvironment(environment)
      guard let region = endpoint.awsRegion ?? variables.region else {
        throw CredentialError("its host names no region, so set AWS_REGION")
      }
      let chain = CredentialChain(variables, sessionName: "cortex-api", httpClient: client)
      self = .signature(
        CredentialCache(chain, clock: time), region: region, endpoint)
    case .google:
      let identity = GoogleIdentity(environment: environment, httpClient: client, time: time)
      self = .bearer(CredentialCache(clock: time, source: identity.token))
    case .azure:
      let audience =
        endpoint.isAnthropic ? "https://ai.azure.com" : "https://cognitiveservices.azure.com"
      let identity = AzureIdentity(
        audience: audience, environment: environment, httpClient: client, time: time)
      self = .bearer(CredentialCache(clock: time, source: identity.token))
    }
  }

  /// Adds the credentials to a request that is otherwise complete.
  ///
  /// - Throws: If the identity has none.
  func authorize(_ request: inout HTTPUpstreamRequest, host: String) async throws(CredentialError) {
    switch self {
    case .bearer(let tokens):
      request.headers.add(
        name: "Authorization", value: "Bearer \(try await tokens.current().value)")
    case .signature(let cache, let region, let endpoint):
      let credentials = try await cache.current()
      let signature = SignatureV4(
        accessKeyID: credentials.accessKeyID, secret: credentials.secretAccessKey, region: region,
        service: endpoint.awsService, time: Int64(SystemTime().unixSeconds))
      let payloadHash = await Self.hash(request.body)
      var signed = [("host", host), ("x-amz-date", signature.time)]
      if let token = credentials.sessionToken { signed.append(("x-amz-security-token", token)) }
      if !endpoint.isAnthropic || payloadHash == SignatureV4.unsignedPayload {
        signed.append(("x-amz-content-sha256", payloadHash))
      }
      let target = request.target.split(separator: "?", maxSplits: 1).map(String.init)
      let query = QueryItem.split(target.dropFirst().first).map {
        (
          PercentEncoding.decodeText($0.name.utf8) ?? "",
          PercentEncoding.decodeText($0.value.utf8) ?? ""
        )
      }
      // Every service but S3 encodes the path a second time.
      let canonical = SignatureV4.Request(
        method: request.method.rawValue, path: PercentEncoding.encode(target[0], keepsSlash: true),
        query: SignatureV4.canonicalQuery(query), headers: signed, payloadHash: payloadHash)
      request.headers.add(contentsOf: signed)
      request.headers.add(name: "Authorization", value: signature.authorization(for: canonical))
    }
  }

  private static func hash(_ body: HTTPUpstreamRequest.Body) async -> String {
    switch body {
    case .none: return SignatureV4.emptyPayloadHash
    case .stream: return SignatureV4.unsignedPayload
    case .bytes(let buffers):
      return await CPUOffload.run(byteCount: buffers.reduce(0) { $0 + $1.readableBytes }) {
        var hash = SHA256()
        for buffer in buffers { buffer.withUnsafeReadableBytes { hash.update(bufferPointer: $0) } }
        return hash.finalize().hexString
      }
    }
  }
}
