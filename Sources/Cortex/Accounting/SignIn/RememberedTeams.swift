import Core
import LLMProtocols
import ServiceLifecycle
import Synchronization

/// The teams in each user's latest token, which also apply when they come with an API key or through a front end.
///
/// As a service, it keeps the teams of users with open responses up to date.
final class RememberedTeams: Service {
  private struct Entry: Equatable {
    var names: [String] = []
    /// The token's `iat`, if it has one.
    var issuedAt: Int?

    /// One line for each name. A line that starts with a tab, which no name has, is the time.
    var text: String {
      (names + [issuedAt.map { "\t\($0)" }].compactMap(\.self)).joined(separator: "\n")
    }

    init(_ names: [String], issuedAt: Int?) {
      self.names = names
      self.issuedAt = issuedAt
    }

    init(parsing text: String) {
      for line in text.utf8.split(separator: UInt8(ascii: "\n")).map({ String(Substring($0)) }) {
        if line.hasPrefix("\t") { issuedAt = Int(line.dropFirst()) } else { names.append(line) }
      }
    }

    func isNewer(than other: Entry) -> Bool {
      guard let issuedAt, let otherTime = other.issuedAt else { return false }
      return issuedAt > otherTime
    }

    /// Without two different times, the token that was used last counts.
    func replaces(_ other: Entry?) -> Bool {
      guard let issuedAt, let otherTime = other?.issuedAt else { return self != other }
      return self != other && issuedAt >= otherTime
    }
  }

  /// How long a replica goes on with the entry that it has last seen.
  private static let cacheTime = Duration.seconds(5)
  private static let maximumCached = 10_000

  private let records: OwnershipRecords
  private let time: any TimeSource
  private let cache = Mutex<[String: (entry: Entry?, expiry: Duration)]>([:])
  /// The users whose entries the service is to read again.
  private let outdated = Mutex<Set<String>>([])
  private let hasOutdated = WakeupSignal()

  init(records: OwnershipRecords, time: any TimeSource = SystemTime()) {
    self.records = records
    self.time = time
  }

  /// Returns the teams in alphabetical order, or none if no token is known.
  ///
  /// - Throws: Status 503 if they can be neither read nor recalled.
  func teams(of user: String) async throws(APIError) -> [String] {
    try await entry(of: user)?.names ?? []
  }

  /// Returns the teams that this replica has last seen, or nil if it has seen none. The service reads old ones again.
  func cachedTeams(of user: String) -> [String]? {
    let cached = cache.withLock { $0[user] }
    let isCurrent = cached.map { $0.expiry > time.now } ?? false
    if !isCurrent, outdated.withLock({ $0.insert(user).inserted }) { hasOutdated.signal() }
    return cached?.entry?.names
  }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await hasOutdated.wait()) != nil {
        while !Task.isCancelled, let user = outdated.withLock({ $0.popFirst() }) {
          _ = try? await entry(of: user)
        }
      }
    }
  }

  /// Notes a token's teams, unless a newer token is known.
  ///
  /// - Parameter onlyIfRemembered: Whether to ignore a user of whom no earlier token is known.
  func remember(_ user: SignedInUser, onlyIfRemembered: Bool = false) async {
    guard let names = user.teams else { return }
    let new = Entry(names, issuedAt: user.issuedAt)
    do {
      let old = try await entry(of: user.name)
      guard new.replaces(old), old != nil || !onlyIfRemembered else { return }
    } catch {
      // Redis may have a newer one.
      if !onlyIfRemembered { keep(new, of: user.name) }
      return
    }
    keep(new, of: user.name)
    await write(new, of: user.name)
  }

  /// Copies what is remembered under one spelling of a name to another, unless that has an entry.
  static func copy(from source: String, to target: String, in store: any OwnershipStore)
    async throws
  {
    guard let text = try await store.find(["team:\(source)"], for: source).first?.value else {
      return
    }
    try await store.add(["team:\(target)"], as: .init(owner: target, kind: "team", value: text))
  }

  private func entry(of user: String) async throws(APIError) -> Entry? {
    let cached = cache.withLock { $0[user] }
    if let cached, cached.expiry > time.now { return cached.entry }
    let found = try? await records.find(["team:\(user)"], for: user)[0]
    // A newer token may have come meanwhile.
    if let kept = cache.withLock({ $0[user] }), kept.expiry > time.now { return kept.entry }
    guard found != nil || cached != nil else {
      throw .unavailable("Your team cannot be read, because Redis is unavailable.")
    }
    let stored = found?.value.map(Entry.init(parsing:))
    let isSetBack = stored.map { cached?.entry?.isNewer(than: $0) == true } ?? false
    let entry = isSetBack ? cached?.entry : stored ?? cached?.entry
    keep(entry, of: user)
    // Redis has lost it, and other replicas would give the user an earlier team or the default team.
    if let entry, isSetBack || found == .unknown { await write(entry, of: user) }
    return entry
  }

  private func keep(_ entry: Entry?, of user: String) {
    cache.withLock { cache in
      if cache.count >= Self.maximumCached {
        // Outsiders have no entry, and must not displace the teams that apply during an outage.
        cache = cache.filter { $0.value.entry != nil }
        if cache.count >= Self.maximumCached / 2 { cache = [:] }
      }
      cache[user] = (entry, time.now + Self.cacheTime)
    }
  }

  private func write(_ entry: Entry, of user: String) async {
    await records.add(
      ["team:\(user)"], as: .init(owner: user, kind: "team", value: entry.text, replaces: true))
  }
}
