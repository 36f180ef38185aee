import ArgumentParser
import Core
import JSON
import Logging
import NIOPosix
import Redis
import ServiceKit

/// How the administrator's commands reach the gateway's personal keys.
struct PersonalKeyStoreOptions: ParsableArguments {
  /// How long a gateway may take to read the keys file, and to save a removal in its state file.
  private static let confirmationTimeout = Duration.seconds(10)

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
        stored = try Self.keys(inStateFile: location(beside: file))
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
    let revoked = contents.revokedHashes
    return stored.keys.values.filter { !revoked.contains($0.keyHash) }
      .sorted { ($0.owner, $0.creation, $0.label) < ($1.owner, $1.creation, $1.label) }
  }

  /// Returns the groups in each owner's latest token, as the gateway remembers them.
  func claimedTeams(of owners: Set<String>, beside file: KeysFile) async throws -> [String:
    [String]]
  {
    func read(_ store: any OwnershipStore) async throws -> [String: [String]] {
      let remembered = RememberedTeams(records: OwnershipRecords(store: store))
      var teams: [String: [String]] = [:]
      for owner in owners { teams[owner] = try await remembered.teams(of: owner) }
      return teams
    }
    if owners.isEmpty { return [:] }
    if let configuration = redis.configuration {
      return try await Self.withStore(configuration) {
        try await read(RedisOwnershipStore(client: $0.client))
      }
    }
    let table = MemoryOwnershipStore()
    try StateFile.read(table, named: MemoryOwnershipStore.name, at: location(beside: file))
    return try await read(table)
  }

  /// Revokes keys, and returns once the store can undo neither that nor an earlier revocation.
  ///
  /// Only the gateway may write its state file. So without Redis, the keys file tells it what to remove.
  func revoke(_ keys: [PersonalKey], beside file: KeysFile) async throws {
    let hashes = keys.map(\.keyHash)
    guard let configuration = redis.configuration else {
      if !hashes.isEmpty {
        try file.edit { contents, _ in contents.revoked += hashes.map { .string($0.text) } }
      }
      return try await confirmRevocations(in: file)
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

  /// Waits until a running gateway has removed the keys that `file` revokes. The gateway may follow another file.
  private func confirmRevocations(in file: KeysFile, time: any TimeSource = SystemTime())
    async throws
  {
    let path = location(beside: file)
    let revoked = try file.read().0.revokedHashes
    let deadline = time.now + Self.confirmationTimeout
    while try !revoked.isDisjoint(with: Self.keys(inStateFile: path).keys.keys) {
      guard LockedFile.isInUse(path) else {
        StandardStream.write(
          "warning: no gateway is using \(path); the revocation is in \(file.path), and holds only for a "
            + "gateway with that keys file\n", to: 2)
        return
      }
      guard time.now < deadline else {
        throw FatalError(
          "the revocation is not confirmed: it is in \(file.path), but the gateway that uses \(path) has not "
            + "applied it. Is that the gateway's --api-keys-file?")
      }
      try await time.sleep(for: .milliseconds(250))
    }
  }

  private static func keys(inStateFile path: String) throws -> PersonalKeyChanges {
    let table = MemoryPersonalKeyStore()
    try StateFile.read(table, named: MemoryPersonalKeyStore.name, at: path)
    return table.changes(since: nil)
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
  fileprivate var revokedHashes: Set<SHA256Hash> {
    Set(revoked.compactMap { $0.string.flatMap(SHA256Hash.init(parsing:)) })
  }

  /// Whether a team allows personal keys, or has been set not to.
  var mentionsPersonalKeys: Bool { teams.members.contains { $0.value["personal_keys"] != nil } }
}
