import Core
import JSON
import Synchronization

/// Applies an ``EgressPolicy`` to the tool calls of one response.
///
/// For a caller with accounts, the model can open only URLs that it has not composed: those that the
/// user wrote, and those that it has read. Once the conversation has private data, even the choice of
/// a link can spell it out. Only the user's URLs then remain, and each is requested once.
///
/// Any other URL can be opened only on a listed host, and only without the browser.
final class EgressGuard: Sendable {
  enum Decision {
    case allowed
    /// The URL may carry private text, which only its own host may get.
    case withoutBrowser
    case refused(reason: String)
  }

  private struct State {
    var hasPrivateData = false
    /// Set by a call to an account. The other calls of its round were made without its result.
    var isAccountCalled = false
    /// Whether a listed host has got text of the model, which its pages could show as a link.
    var hasSentText = false
    var linksRead: Set<String> = []
    var requestedWithPrivateData: Set<String> = []
    var kept: (key: String, result: ToolResult)?
  }

  /// How long, and with how many bytes of links, a conversation is remembered as public.
  private static let memory = (lifetime: Duration.seconds(86_400), bytes: 128 << 10)
  private static let privateMark = Array("private".utf8)
  /// Only this much of the newest messages is searched for URLs.
  private static let maximumUserBytes = 256 << 10
  /// Front ends put attached pages into the user's messages. The URLs of a message that has more than
  /// this many count as read, and not as written by the user.
  private static let maximumUserLinks = 8

  private let policy: EgressPolicy
  private let store: (any AgentStore)?
  private let userLinks: Set<String>
  /// Identifies the conversation in the store, by its owner and the answers so far.
  private let historyKey: String
  private let state: Mutex<State>

  /// Clients send earlier turns back without saying what their tools returned. So a history counts as
  /// private, unless `store` shows that its answers were made without private data.
  init(
    _ policy: EgressPolicy, conversation: Conversation, owner: String, store: (any AgentStore)?
  ) async {
    self.policy = policy
    self.store = store
    let messages = policy.hasAccounts ? conversation.messages : []
    let written = messages.filter { $0.role == "user" && !$0.isHidden }.map(\.text)
    var remaining = policy.hasAccounts ? Self.maximumUserBytes : 0
    // System messages do not count. Front ends put there what the model has asked them to remember.
    let texts = written.reversed().map { text in
      let end = text.utf8.suffix(remaining)
      remaining -= end.count
      return String(decoding: end, as: UTF8.self)
    }
    let links = await Self.links(in: texts.filter { !$0.isEmpty }, policy)
    userLinks = Set(links.filter { $0.count <= Self.maximumUserLinks }.joined())
    let answers = messages.filter { $0.role == "assistant" }.map(\.text)
    historyKey = answers.reduce(into: "history:\(owner)") { $0 += Self.keyPart($1) }
    var state = State()
    // The client's own tools may have read anything, and its system messages may recall that.
    state.hasPrivateData =
      messages.contains { !["user", "assistant"].contains($0.role) }
      || (policy.hasAccounts && conversation.instructions.contains { !$0.isEmpty })
    if !answers.isEmpty, !state.hasPrivateData {
      let record = await store?.read(historyKey) ?? Self.privateMark
      state.hasPrivateData = record == Self.privateMark
      state.linksRead = Set(
        String(decoding: record, as: UTF8.self).split(separator: "\n").map(String.init))
    }
    state.linksRead.formUnion(links.joined())
    self.state = Mutex(state)
  }

  /// Leaves the caller's event loop, because a long text takes a while.
  private static func links(in texts: [String], _ policy: EgressPolicy) async -> [Set<String>] {
    guard !texts.isEmpty else { return [] }
    return await withTaskExecutorPreference(globalConcurrentExecutor) {
      texts.map { Set(policy.links($0)) }
    }
  }

  private static func keyPart(_ answer: String) -> String { "\0" + answer.trimmingWhitespace() }

  /// Decides about a call, and notes that it will be made unless it is refused.
  ///
  /// - Parameter isCached: Whether its result is known, so that nothing would be sent.
  func decision(on target: ToolTarget, isCached: Bool) -> Decision {
    state.withLock { state in
      if case .account = target.kind {
        state.isAccountCalled = true
        return .allowed
      }
      let isListed = policy.isListed(target.host)
      if case .link = target.kind, !(isListed ? policy.allowsListedHosts : policy.allowsOtherHosts)
      {
        let missing = target.missingAccount.map { "the account \($0)." }
        return .refused(
          reason: "the user has not been given \(missing ?? "the tool web, which this host needs.")"
        )
      }
      guard policy.hasAccounts else { return .allowed }
      switch target.kind {
      case .link(let url):
        guard let reason = refusal(ofLink: url, isCached: isCached, &state) else { return .allowed }
        guard isListed else { return .refused(reason: reason) }
        if !userLinks.contains(url), !state.linksRead.contains(url) { state.hasSentText = true }
        return .withoutBrowser
      case .search where state.hasPrivateData && !isListed,
        // A listed page can have the links and frames of other hosts.
        .click where state.hasPrivateData, .input where state.hasPrivateData:
        return .refused(
          reason: "this conversation may have private data, which that could reveal. "
            + "A new one without a system message can."
        )
      case .input where !isListed:
        return .refused(
          reason: "for a user with private accounts, text is entered only on hosts that are listed."
        )
      case .input:
        state.hasSentText = true
        return .allowed
      case .search, .click, .account: return .allowed
      }
    }
  }

  private func refusal(ofLink url: String, isCached: Bool, _ state: inout State) -> String? {
    let remedy = "To have it opened, the user can write its URL in a message with few others."
    guard state.hasPrivateData else {
      return userLinks.contains(url) || state.linksRead.contains(url)
        ? nil : "the model composed this URL, so it could carry private text. \(remedy)"
    }
    guard userLinks.contains(url) else {
      return "this conversation may have private data, which a choice of URLs can reveal. \(remedy)"
    }
    return isCached || state.requestedWithPrivateData.insert(url).inserted
      ? nil : "this response has opened it already, and repeated requests can reveal private data."
  }

  /// Keeps the latest result that may not be requested again, so that the model can read on in it.
  func keep(_ result: ToolResult, of target: ToolTarget?, under key: String) {
    state.withLock { state in
      guard case .link(let url) = target?.kind, state.requestedWithPrivateData.contains(url)
      else { return }
      state.kept = (key, result)
    }
  }

  func result(under key: String) -> ToolResult? {
    state.withLock { $0.kept?.key == key ? $0.kept?.result : nil }
  }

  /// Whether a URL that this round has read may be named as a source. Front ends send that URL to
  /// a service for icons, so the model must not have composed it, or chosen it with private data.
  func allowsCitation(of url: String) -> Bool {
    userLinks.contains(url) || !state.withLock { $0.hasPrivateData || $0.hasSentText }
  }

  /// Notes the links in the results of a round, of which the model sees `limit` bytes each.
  func roundEnded(with results: [ToolOutput], limit: Int) async {
    guard policy.hasAccounts else { return }
    let hasSentText = state.withLock { $0.hasSentText }
    var links: Set<String> = []
    // Errors quote the model, and a result may do so.
    for result in results {
      guard let call = result.call else { continue }
      if hasSentText, call.target.map({ policy.isListed($0.host) }) ?? true { continue }
      let written = call.arguments.object?.members.compactMap(\.value.string) ?? []
      let found = await Self.links(in: [result.excerpt.text(limit: limit)] + written, policy)
      links.formUnion(found[0].subtracting(found.dropFirst().joined()))
    }
    state.withLock { state in
      state.linksRead.formUnion(links)
      state.hasPrivateData = state.hasPrivateData || state.isAccountCalled
    }
  }

  /// Records whether the conversation is still public after `answer`, for its next turn.
  func responseEnded(with answer: String) async {
    guard policy.hasAccounts, let store else { return }
    let key = historyKey + Self.keyPart(answer)
    let (isPrivate, links) = state.withLock { ($0.hasPrivateData, $0.linksRead) }
    // Two conversations can have the same answers, while the reasoning of one has private text.
    if !isPrivate, await store.read(key) == Self.privateMark { return }
    var record = isPrivate ? Self.privateMark : []
    for link in links where !isPrivate && record.count < Self.memory.bytes {
      record += "\(link)\n".utf8
    }
    await store.write(record, under: key, for: Self.memory.lifetime)
  }
}
