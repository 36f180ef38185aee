import HTTPClient
import NIOHTTP1
import ServiceKit

/// The request headers that carry one API key of a provider.
struct KeyHeaders: Sendable {
  let headers: HTTPHeaders
  let encoded: EncodedHeaders
  /// Servers that imitate the Messages API differ in which header they read, so they get both.
  let encodedForMessages: EncodedHeaders

  init(_ key: Secret, isAnthropic: Bool, isAzure: Bool) {
    let anthropic = ("x-api-key", key.reveal)
    let other = isAzure ? ("api-key", key.reveal) : ("Authorization", "Bearer \(key.reveal)")
    headers = HTTPHeaders([isAnthropic ? anthropic : other])
    encoded = EncodedHeaders(headers)
    encodedForMessages = isAnthropic ? encoded : EncodedHeaders(HTTPHeaders([anthropic, other]))
  }
}
