package import JSON
package import LLMProtocols

/// The tokens that a request is expected to use.
package struct RequestCost: Sendable {
  /// The output to expect of a request that sets no limit.
  private static let defaultOutputTokens = 4096
  /// More than any model generates. A mistaken limit must not hold the budget of a whole team.
  private static let maximumOutputTokens = 1 << 19

  /// The estimated size of the prompt.
  let promptTokens: Int
  /// The number of responses that it asks for.
  let choices: Int
  /// The request's tier, speed and region.
  let variant: PriceVariant
  /// The models that the provider may run besides the request's own, such as an advisor. Nil
  /// stands for one that the provider chooses.
  package var otherModels: [String?] = []
  /// On whose behalf the request says that it is made. It only breaks down the spend.
  var endUser: String?
  /// The bytes of the prompt, in the order in which a provider caches them.
  let prompt: [ArraySlice<UInt8>]
  /// What the request probably uses at most.
  private(set) var expected: TokenUsage
  /// Whether only the model limits the output.
  private(set) var isUnlimited: Bool
  /// What it can use at most, unless ``isUnlimited``.
  private(set) var maximum: TokenUsage
  /// What to reserve in the token budget.
  private(set) var tokens: Int

  /// - Parameters:
  ///   - promptTokens: The estimated size of the prompt.
  ///   - body: If it states an output limit, the request reserves the most that it can use.
  ///   - api: The API of `body`. A limit in a field of another one would not reach the provider.
  package init(promptTokens: Int, body: JSONNode? = nil, api: ModelAPI = .chat) {
    func highest(_ names: [String]) -> Int? {
      names.compactMap { body?.member($0)?.wholeNumber }.filter { $0 > 0 }.max()
    }
    // The Completions API takes a list of prompts, each of which is text or a list of tokens.
    let prompts = body?.member("prompt")?.sumOfElements { $0.isString || $0.isArray ? 1 : 0 }
    choices = min(highest(["n", "best_of"]) ?? 1, 1024) * max(prompts ?? 1, 1)
    self.promptTokens = promptTokens
    tokens = promptTokens
    variant = body.map(PriceVariant.init) ?? PriceVariant()
    let user =
      body?.member("user") ?? body?.member("safety_identifier")
      ?? body?.member("metadata")?.member("user_id")
    // The client chooses its length, and it is kept for as long as the response streams.
    endUser = user?.string.flatMap { $0.utf8.count > LedgerRow.maximumNameBytes ? nil : $0 }
    // A shorter prompt is not cached.
    prompt = (promptTokens < 1024 ? [] : ["tools", "system", "instructions", "messages", "input"])
      .compactMap { body?.member($0)?.rawBytes }
    expected = TokenUsage(input: promptTokens, output: choices * Self.defaultOutputTokens)
    maximum = expected
    isUnlimited = body != nil
    guard let body, let limit = highest(api.limitFields) else { return }
    isUnlimited = false
    expected = TokenUsage(
      input: max(promptTokens, TokenEstimate.tokens(in: body)),
      output: choices * min(limit, Self.defaultOutputTokens))
    // The estimate is a token for four bytes, but digits and rare characters take one for each.
    maximum = TokenUsage(
      input: 4 * expected.input, output: choices * min(limit, Self.maximumOutputTokens))
    tokens = maximum.total
  }
}
