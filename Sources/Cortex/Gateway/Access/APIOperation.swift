import Core
import LLMProtocols
import NIOHTTP1

/// What the gateway knows about a path under `/v1/`. A request for any other path is not forwarded.
///
/// The paths are those of https://platform.openai.com/docs/api-reference and
/// https://platform.claude.com/docs/en/api, `rerank` of llama.cpp and vLLM, and Codex's web search.
struct APIOperation: Sendable {
  let methods: [HTTPMethod]
  /// Whether its body may be a multipart form. Any other body is read as JSON.
  var takesForm = false
  /// Whether it counts against the user's budgets.
  var isMetered = false
  /// Whether it reads or changes objects in the provider's account, which all users share.
  var isStored = false
  /// Whether a POST runs a model out of the gateway's sight, in a job or with a short-lived key.
  var isUncounted = false

  private static let generating = Self(methods: [.POST], isMetered: true)
  private static let uploading = Self(methods: [.POST], takesForm: true, isMetered: true)
  private static let free = Self(methods: [.POST])
  private static let reading = Self(methods: [.GET, .HEAD])
  private static let storedResult = Self(methods: [.GET, .HEAD, .DELETE], isStored: true)
  private static let stored = Self(
    methods: [.GET, .HEAD, .POST, .DELETE], takesForm: true, isStored: true)
  private static let job = Self(
    methods: stored.methods, takesForm: true, isStored: true, isUncounted: true)
  private static let delegating = Self(methods: [.POST], takesForm: true, isUncounted: true)

  private static let byPath: [String: Self] = [
    "chat/completions": generating, "responses": generating, "messages": generating,
    "completions": generating, "embeddings": generating, "rerank": generating,
    "alpha/search": generating, "responses/compact": generating, "images/generations": generating,
    "audio/speech": generating,
    "images/edits": uploading, "images/variations": uploading, "audio/transcriptions": uploading,
    "audio/translations": uploading,
    "moderations": free, "responses/input_tokens": free, "messages/count_tokens": free,
    "keys": Self(methods: [.GET, .POST]),
    "spend": Self(methods: [.GET]), "realtime": Self(methods: [.GET], isMetered: true),
  ]

  /// Each entry covers its path and all below it.
  private static let byPrefix: KeyValuePairs<String, Self> = [
    "files": stored, "uploads": stored, "vector_stores": stored, "conversations": stored,
    "containers": stored, "responses": storedResult, "chat/completions": storedResult,
    "batches": job, "messages/batches": job, "fine_tuning": job, "evals": job, "videos": job,
    "assistants": job, "threads": job, "realtime": delegating, "chatkit/sessions": delegating,
  ]

  /// The paths below which a user may read and delete their own objects.
  private static let ownedPrefixes = ["files/", "responses/", "chat/completions/", "containers/"]

  /// Returns the IDs in the path of a stored object, or nil if its owner is not recorded, as for a
  /// list or a batch.
  static func ids(in path: String, method: HTTPMethod) -> [ObjectID]? {
    if path == "files", method == .POST { return [] }
    guard let prefix = ownedPrefixes.first(where: path.hasPrefix),
      method != .POST || (prefix == "responses/" && path.hasSuffix("/cancel"))
    else { return nil }
    return path.dropFirst(prefix.count).split(separator: "/").enumerated().map {
      ObjectID(String($1), use: $0 == 0 ? .reference : .lookup)
    }
  }

  /// - Parameter path: The normalized path after `/v1/`.
  static func find(_ path: String) -> Self? {
    if let operation = byPath[path] { return operation }
    if path == "models" || path.hasPrefix("models/") { return reading }
    if path.hasPrefix("keys/") { return Self(methods: [.DELETE]) }
    // Servers differ in how they read other characters, such as a semicolon.
    guard path.utf8.allSatisfy({ $0.isAlphanumeric(or: "/_-.:") }),
      let operation = byPrefix.first(where: { path == $0.key || path.hasPrefix($0.key + "/") })?
        .value
    else { return nil }
    return operation.isStored && path.hasSuffix("/cancel") ? stored : operation
  }
}
