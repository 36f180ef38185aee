import Core
import LLMProtocols
import Synchronization

/// Remembers which prompts this replica has had served in the last five to ten minutes, to tell how
/// much of a new one the provider has cached. It keeps only hashes.
final class PromptHistory: Sendable {
  struct Prompt: Sendable {
    /// For each whole block, a hash of the prompt up to its end.
    fileprivate var prefixes: [Int] = []
    /// The estimated size of the part that was served before.
    fileprivate(set) var cachedTokens = 0

    /// Completes an estimate, unless the provider has reported the prompt's tokens.
    func addCache(to usage: inout TokenUsage) {
      guard !usage.isPreliminary, usage.cachedInput == 0, !prefixes.isEmpty else { return }
      usage.cachedInput = min(cachedTokens, usage.input)
      usage.cacheWrite = usage.input - usage.cachedInput
    }
  }

  private struct Generations {
    var current: Set<Int> = []
    var previous: Set<Int> = []
    var start = Duration.zero
  }

  private static let blockBytes = 4096
  /// The shortest time for which Anthropic and OpenAI keep a prompt.
  private static let lifetime = Duration.seconds(300)
  private static let maximumHashes = 1 << 18

  private let time: any TimeSource
  private let generations = Mutex(Generations())

  init(time: any TimeSource = SystemTime()) { self.time = time }

  /// Compares a request's prompt with those of the same account and model.
  func prompt(of cost: RequestCost, account: String, model: String?) -> Prompt {
    var prompt = Prompt()
    guard !cost.prompt.isEmpty else { return prompt }
    var hasher = Hasher()
    hasher.combine([account, model])
    for part in cost.prompt {
      for start in stride(from: part.startIndex, to: part.endIndex, by: Self.blockBytes) {
        let block = part[start...].prefix(Self.blockBytes)
        block.withUnsafeBytes { hasher.combine(bytes: $0) }
        if block.count == Self.blockBytes { prompt.prefixes.append(hasher.finalize()) }
      }
    }
    let known = withGenerations { known in
      prompt.prefixes.prefix { known.current.contains($0) || known.previous.contains($0) }.count
    }
    guard known > 0 else { return prompt }
    // Attachments have more bytes than tokens, so it is the new part that is measured.
    let newBytes = Self.plainLength(of: cost.prompt, afterBlocks: known)
    prompt.cachedTokens = max(0, cost.promptTokens - newBytes / 4)
    return prompt
  }

  private static func plainLength(of parts: [ArraySlice<UInt8>], afterBlocks: Int) -> Int {
    var blocksToSkip = afterBlocks
    var length = 0
    for part in parts {
      let blocks = min(blocksToSkip, part.count / blockBytes)
      let rest = part.dropFirst(blocks * blockBytes)
      blocksToSkip -= blocks
      length += rest.span.plainLength
    }
    return length
  }

  /// Records that a provider has processed a prompt.
  func record(_ prompt: Prompt) {
    if !prompt.prefixes.isEmpty { withGenerations { $0.current.formUnion(prompt.prefixes) } }
  }

  private func withGenerations<Result: Sendable>(_ body: (inout Generations) -> Result) -> Result {
    generations.withLock { known in
      let age = time.now - known.start
      if age >= Self.lifetime || known.current.count >= Self.maximumHashes {
        known = Generations(previous: age < Self.lifetime * 2 ? known.current : [], start: time.now)
      }
      return body(&known)
    }
  }
}
