import LLMProtocols

/// A failure that the provider or the gateway's account there has caused, and not the client.
enum ProviderFault {
  /// The API key is invalid, lacks a permission or has no credit. Nothing was generated.
  case account
  /// The API key has reached a rate limit.
  case rateLimit
  /// The provider does not have the model, or not for this API key.
  case missingModel
  /// The provider has refused to begin.
  case overloaded
  /// The provider has failed, possibly after it had begun.
  case server

  /// Anthropic, OpenAI and Gemini report these problems of an account with status 400 or 429.
  private static let accountMessages = [
    "your credit balance is too low", "you have reached your specified", "api key not valid",
    "api key expired", "billing hard limit", "this organization has been disabled",
  ]

  /// Classifies an error inside a response with status 200. Returns `nil` for a client's mistake.
  init?(withoutStatus error: ErrorObject) {
    var status = error.isClientError ? 400 : 500
    if [error.type, error.code ?? ""].contains(where: { $0.hasPrefix("rate_limit") }) {
      status = 429
    }
    if let code = Int(error.code ?? ""), (400..<500).contains(code) { status = code }
    self.init(APIError(status: status, error))
  }

  /// Classifies an error response. Returns `nil` for a mistake of the client.
  init?(_ failure: APIError) {
    let message = failure.error.message.lowercased()
    if failure.error.code == "insufficient_quota"
      || Self.accountMessages.contains(where: message.hasPrefix)
    {
      self = .account
      return
    }
    switch failure.status {
    // OpenRouter's moderation has refused the prompt.
    case 403 where message.contains("flagged"): return nil
    // At OpenAI, the request alone exceeds the tokens per minute.
    case 429 where message.hasPrefix("request too large"): return nil
    case 400, 404, 410:
      guard failure.error.isMissingModel else { return nil }
      self = .missingModel
    case 401, 402, 403: self = .account
    case 429: self = .rateLimit
    case 408, 503, 529: self = .overloaded
    case 500...: self = .server
    default: return nil
    }
  }
}
