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
      --api-keys-file, followed by .state, while a gateway uses that file).
      """)
  private var stateFile: String?
  @OptionGroup private var redis: RedisOptions

  /// Whether an option says where the keys are. A gateway with the state file `none` has no store.
  private var isNamed: Bool { redis.configuration != nil || (stateFile ?? "none") != "none" }

  /// Returns Redis's address, or the state file's path.
  func location(beside file: KeysFile) -> String {
    redis.configuration.map { "Redis \($0.address)" } ?? stateFile ?? file.path + ".state"
  }

  /// Returns the keys that are not revoked, sorted by owner.
  ///
  /// - Throws: If the store cannot be read, unless no option names it and no team has the field `personal_keys`.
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
        // A gateway that has moved to Redis leaves its state file behind.
        guard isNamed || LockedFile.isInUse(location(beside: file)) else {
          throw FatalError("no gateway is using this file, so it may be out of date")
        }
      }
    } catch {
      guard isNamed || contents.mentionsPersonalKeys else { return [] }
      let advice = isNamed ? "" : "; set the gateway's --redis-address or --state-file"
      throw FatalError(
        "the personal keys in \(location(beside: file)) cannot be reached: \(error)\(advice)")
    }
    let revoked = Set(contents.revoked.compactMap { $0.string.flatMap(SHA256Hash.init(parsing:)) })
    return stored.keys.values.filter { !revoked.contains($0.keyHash) }
      .sorted { ($0.owner, $0.creation, $0.label) < ($1.owner, $1.creation, $1.label) }
  }

  /// Revokes keys, and returns once the store can undo neither that nor an earlier revocation.
  ///
  /// Only the gateway may write its state file. So without Redis, the keys file tells it what to remove.
  func revoke(_ keys: [PersonalKey], beside file: KeysFile) async throws {
    let hashes = keys.map(\.keyHash)
    guard let configuration = redis.configuration else {
      if hashes.isEmpty { return }
      return try file.edit { contents, _ in contents.revoked += hashes.map { .string($0.text) } }
    }
    do {
      try await Self.withStore(configuration) { store in
        if !hashes.isEmpty { try await store.remove(hashes) }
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

extension KeysFile.Contents {
  /// Whether a team allows personal keys, or has been set not to.
  var mentionsPersonalKeys: Bool { teams.members.contains { $0.value["personal_keys"] != nil } }
}
