import ArgumentParser
import JSON
import Logging
import NIOPosix
import Redis
import ServiceKit

/// How `keys list` and `keys revoke` reach the gateway's personal keys.
struct PersonalKeyStoreOptions: ParsableArguments {
  @Option(
    "state-file", .file,
    help: """
      Without Redis, the gateway's state file, which has the personal keys (default: the path of \
      --api-keys-file, followed by .state).
      """)
  private var stateFile: String?
  @OptionGroup private var redis: RedisOptions

  /// Returns Redis's address, or the state file's path.
  func location(beside file: KeysFile) -> String {
    redis.configuration.map { "Redis \($0.address)" } ?? stateFile ?? file.path + ".state"
  }

  /// Returns the keys that are not revoked, sorted by owner.
  ///
  /// - Throws: If the store cannot be read, unless no team has ever been given the field `personal_keys`.
  func keys(beside file: KeysFile, _ contents: KeysFile.Contents) async throws(FatalError)
    -> [PersonalKey]
  {
    let stored: PersonalKeyChanges
    do {
      if let configuration = redis.configuration {
        stored = try await Self.withStore(configuration) { try await $0.changes(since: nil) }
      } else {
        let table = MemoryPersonalKeyStore()
        try StateFile.read(table, named: MemoryPersonalKeyStore.name, at: location(beside: file))
        stored = table.changes(since: nil)
      }
    } catch {
      guard contents.teams.members.contains(where: { $0.value["personal_keys"] != nil }) else {
        return []
      }
      throw FatalError(
        "the personal keys in \(location(beside: file)) cannot be reached: \(error); "
          + "set the gateway's --redis-address or --state-file")
    }
    let revoked = Set(contents.revoked.compactMap { $0.string.flatMap(SHA256Hash.init(parsing:)) })
    return stored.keys.values.filter { !revoked.contains($0.keyHash) }
      .sorted { ($0.owner, $0.creation, $0.label) < ($1.owner, $1.creation, $1.label) }
  }

  /// Revokes keys, and returns once the store cannot undo that.
  ///
  /// Only the gateway may write its state file. So without Redis, the keys file tells it what to remove.
  func revoke(_ keys: [PersonalKey], beside file: KeysFile) async throws {
    let hashes = keys.map(\.keyHash)
    guard let configuration = redis.configuration else {
      return try file.edit { contents, _ in contents.revoked += hashes.map { .string($0.text) } }
    }
    do {
      try await Self.withStore(configuration) { store in
        try await store.remove(hashes)
        try await store.confirmRemoval(of: hashes)
      }
    } catch {
      throw FatalError(
        "the revocation is not confirmed, and a failover of Redis could undo it: \(error)")
    }
  }

  private static func withStore<Value: Sendable>(
    _ configuration: RedisConfiguration, _ body: (RedisPersonalKeyStore) async throws -> Value
  ) async throws -> Value {
    let client = RedisClient(
      configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: Logger(label: "redis") { _ in SwiftLogNoOpLogHandler() })
    async let _: Void = client.runUntilCancelled()
    return try await body(RedisPersonalKeyStore(client: client))
  }
}
