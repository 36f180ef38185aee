import HTTPClient
import NIOHTTP1
import ServiceKit

/// The request headers that carry one API key of a provider.
struct KeyHeaders: Sendable {
  let headers: HTTPHeaders
  let encoded: EncodedHeaders
  /// Servers that imitate the Messages API differ in which header they read, so they get both.
  let encodedForMessages: EncodedHeaders

  /// Uses the headers of the vendors' SDKs.
  init(_ key: Secret, isAnthropic: Bool, isAzure: Bool, cloud: CloudEndpoint?) {
    let anthropic = ("x-api-key", key.reveal)
    let azure = ("api-key", key.reveal)
    let other = isAzure ? azure : ("Authorization", "Bearer \(key.reveal)")
    if isAnthropic, cloud?.cloud == .azure {
      headers = HTTPHeaders([anthropic, azure])
    } else {
      let isAnthropicHost = cloud.map { $0.awsService == "aws-external-anthropic" } ?? true
      headers = HTTPHeaders([isAnthropic && isAnthropicHost ? anthropic : other])
    }
    encoded = EncodedHeaders(headers)
    encodedForMessages = isAnthropic ? encoded : EncodedHeaders(HTTPHeaders([anthropic, other]))
  }
}
