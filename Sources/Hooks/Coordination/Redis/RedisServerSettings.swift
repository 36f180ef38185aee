import Redis

/// The settings that decide whether a Redis server keeps the locks and semaphore permits stored on
/// it.
///
/// They are read from `INFO`, which managed services usually allow, and from `CONFIG GET` where
/// `INFO` lacks them. A property is nil if the server reveals it through neither.
struct RedisServerSettings {
  /// The ``runID`` of a server that does not tell its own, or its uptime.
  static let unknownRunID = "unknown"

  /// Changes with each start of the server.
  let runID: String
  /// Whether a failover could replace the server.
  let hasReplicas: Bool
  private let evictionPolicy: String?
  private let memoryLimit: String?
  private let isAppendOnly: Bool?
  private let fsyncPolicy: String?

  /// - Parameter timeout: The limit for each request.
  /// - Throws: If the server does not respond. A refused command is not an error.
  init(readFrom client: any RedisConnection, timeout: Duration) async throws(RedisError) {
    var info: [String: String] = [:]
    let text = try await client.replyIfAllowed(RESPCommand("INFO"), timeout)?.string ?? ""
    for line in text.split(whereSeparator: \.isNewline) {
      guard let colon = line.firstIndex(of: ":") else { continue }
      info[String(line[..<colon])] = String(line[colon...].dropFirst())
    }
    let policy = try await client.setting("maxmemory-policy", info["maxmemory_policy"], timeout)
    let limit = try await client.setting("maxmemory", info["maxmemory"], timeout)
    let appendOnly = try await client.setting("appendonly", info["aof_enabled"], timeout)
    let fsync = try await client.setting("appendfsync", nil, timeout)
    runID = info["uptime_in_seconds"].flatMap { _ in info["run_id"] } ?? Self.unknownRunID
    hasReplicas = info["connected_slaves"] ?? "0" != "0"
    evictionPolicy = policy
    memoryLimit = limit
    isAppendOnly = appendOnly.map { $0 == "yes" || $0 == "1" }
    fsyncPolicy = fsync
  }

  /// Whether each write is known to be on disk before the server replies.
  var isDurable: Bool { isAppendOnly == true && fsyncPolicy == "always" }

  /// Warnings about persistence and eviction settings that can lose data.
  ///
  /// - Parameter contents: What the store keeps, for the messages.
  func dataLossWarnings(for contents: String) -> [String] {
    [persistenceWarning(for: contents), evictionWarning(for: contents)].compactMap { $0 }
  }

  private func persistenceWarning(for contents: String) -> String? {
    if isAppendOnly == false || (fsyncPolicy != nil && fsyncPolicy != "always") {
      return "it may lose \(contents) when it restarts: set appendonly yes and appendfsync always"
    }
    if isDurable { return nil }
    return "its persistence could not be checked: allow CONFIG GET, or verify that it has"
      + " appendonly yes and appendfsync always"
  }

  /// All keys of locks and semaphores expire, so `volatile-*` policies evict them just as
  /// `allkeys-*` do.
  private func evictionWarning(for contents: String) -> String? {
    if memoryLimit == "0" || evictionPolicy == "noeviction" { return nil }
    guard let evictionPolicy else {
      return "its eviction policy could not be checked: allow INFO, or verify that"
        + " maxmemory-policy is noeviction"
    }
    return "it may evict \(contents) (maxmemory-policy is \(evictionPolicy)): set"
      + " maxmemory-policy noeviction"
  }
}

extension RedisConnection {
  /// Returns nil if the server refuses the command.
  fileprivate func replyIfAllowed(
    _ command: RESPCommand, _ timeout: Duration
  ) async throws(RedisError) -> RESPValue? {
    do throws(RedisError) {
      return try await send(command, timeout: timeout)
    } catch {
      guard case .server = error.kind else { throw error }
      return nil
    }
  }

  /// Returns `valueFromInfo` if it is set, and the result of `CONFIG GET` otherwise.
  fileprivate func setting(
    _ name: String, _ valueFromInfo: String?, _ timeout: Duration
  ) async throws(RedisError) -> String? {
    if let valueFromInfo { return valueFromInfo }
    let reply = try await replyIfAllowed(RESPCommand("CONFIG", "GET", .string(name)), timeout)
    return reply?.entries?.first?.value.string
  }
}
