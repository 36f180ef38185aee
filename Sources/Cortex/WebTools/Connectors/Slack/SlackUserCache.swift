import Agent
import Core
import JSON

/// Caches Slack display names by user ID, to show the authors and mentions in a thread by name.
actor SlackUserCache {
  private static let capacity = 5000
  /// The number of lookups per call. Further users are shown by ID.
  private static let maximumLookups = 40

  private var names: [String: String] = [:]

  /// Returns names by user ID, omitting users whose lookup failed.
  func names(of users: Set<String>, from api: SlackAPI) async throws -> [String: String] {
    var result = names.filter { users.contains($0.key) }
    let unknown = users.filter { result[$0] == nil }.sorted().prefix(Self.maximumLookups)
    try await withThrowingTaskGroup(of: (user: String, name: String?).self) { group in
      for user in unknown {
        group.addTask { (user, try await Self.name(of: user, from: api)) }
      }
      for try await (user, name) in group { result[user] = name }
    }
    if names.count + unknown.count > Self.capacity { names = [:] }
    names.merge(result) { _, new in new }
    return result
  }

  private static func name(of user: String, from api: SlackAPI) async throws -> String? {
    let payload: JSONValue
    do {
      payload = try await api.call("users.info", [("user", user)])
    } catch is ToolError {
      // Fall back to the ID.
      return nil
    }
    let user = payload["user"]
    let names = [
      user?["profile"]?["display_name"], user?["profile"]?["real_name"], user?["real_name"],
      user?["name"],
    ]
    return names.lazy.compactMap { $0?.string }.first { !$0.isEmpty }?.oneLine(to: 100)
  }
}
