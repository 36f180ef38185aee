import JSON
import LLMProtocols
import NIOHTTP1

/// What ties a Chat Completions, Responses or Messages request to one provider and API key.
struct Affinity: Equatable, Sendable {
  /// The same for all requests of a conversation; `nil` if the request does not identify one.
  var key: UInt64?
  /// Whether the request refers to something that a provider stores, such as a file.
  var usesStoredState = false

  /// The headers in which Claude Code, Codex CLI and similar clients name their session.
  static let sessionHeaders = [
    "x-claude-code-session-id", "session-id", "session_id", "x-session-id", "x-session-affinity",
  ]
  /// Longer strings are hashed as the client escaped them, which is the same in each of its requests.
  private static let maximumDecodedBytes = 4096
}

extension Affinity {
  /// - Parameter caller: Identifies the user, so that equal prompts of different users are spread.
  init(request root: JSONNode, headers: HTTPHeaders, caller: String) {
    let input = root.member("messages") ?? root.member("input")
    let items = input?.elements ?? []
    usesStoredState = RequestReferences(in: root).ids.contains { $0.use == .reference }

    var hash = StableHash()
    hash.add(field: caller)
    if let session = Self.session(root, headers) {
      hash.add(session)
    } else if usesStoredState {
      // A stored conversation lacks its beginning.
      return
    } else if let input, input.isString {
      Self.add(string: input, to: &hash)
    } else if let content = items.first(where: { $0.member("role")?.string == "user" })?
      .member("content")
    {
      // The system prompt is left out, because clients put the time and other variable text there.
      Self.add(content: content, to: &hash)
    } else {
      return
    }
    key = hash.value
  }

  private static func session(_ root: JSONNode, _ headers: HTTPHeaders) -> String? {
    var names = [root.member("prompt_cache_key")?.string]
    names += sessionHeaders.map { headers.first(name: $0) }
    // Claude Code puts its session into the user ID. Other clients put only a user there.
    if let user = root.member("metadata")?.member("user_id")?.string, user.contains("session") {
      names.append(user)
    }
    return names.compactMap { $0 }.first { !$0.isEmpty }
  }

  /// A string and a list of text blocks with the same text give the same hash, unless the text is
  /// long and split or escaped differently.
  private static func add(content: JSONNode, to hash: inout StableHash) {
    for block in content.isArray ? content.elements : [content] {
      if let text = block.isString ? block : block.member("text"), text.isString {
        add(string: text, to: &hash)
      } else {
        addStrings(in: block, to: &hash)
      }
    }
  }

  private static func add(string: JSONNode, to hash: inout StableHash) {
    if string.byteCount > maximumDecodedBytes {
      hash.add(block: string.rawContents)
    } else {
      hash.add(string.string ?? "")
    }
  }

  private static func addStrings(in node: JSONNode, to hash: inout StableHash) {
    if node.isString {
      add(string: node, to: &hash)
      hash.add(field: "")
    }
    for element in node.elements { addStrings(in: element, to: &hash) }
    for (name, value) in node.members.sorted(by: { $0.key < $1.key }) where name != "cache_control"
    {
      addStrings(in: value, to: &hash)
    }
  }
}
