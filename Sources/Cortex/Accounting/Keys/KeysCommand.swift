package import ArgumentParser
import Core
import JSON
import LLMProtocols
import ServiceKit

/// `cortex-api keys`, which edits the API keys file.
package struct KeysCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "keys",
    abstract: "Edit API keys, users and teams. A running gateway follows the file.",
    subcommands: [
      Create.self, List.self, Update.self, Revoke.self, Team.self, User.self, Block.self,
      Unblock.self, PersonalKeysCommand.self,
    ])

  package init() {}

  private static func warn(_ text: String) { _ = StandardStream.write("warning: \(text)\n", to: 2) }

  private static func warnOfMissingTeams(of owners: [String], in contents: KeysFile.Contents) {
    guard !contents.teams.members.isEmpty, contents.defaultTeam == nil else { return }
    let patterns = contents.users.members.filter { $0.value["team"] != nil }
      .compactMap { UserPattern($0.key) }
    for owner in Set(owners).sorted()
    where contents.users[owner]?["team"] == nil && !patterns.contains(where: { $0.matches(owner) })
    {
      warn(
        "\(owner) has no team, and is refused unless a token names one; "
          + "use `keys user --team` or `keys team --default`")
    }
  }

  /// - Parameter lacksPersonalKeys: Whether `known` lacks the owners of personal keys.
  private static func warnOfUnknownUser(
    _ name: String, among known: [String], lacksPersonalKeys: Bool
  ) {
    let keys = lacksPersonalKeys ? "no key of the file (personal keys were not checked)" : "no key"
    if let pattern = UserPattern(name) {
      guard name != "*", !known.contains(where: pattern.matches) else { return }
      warn("\(name) matches no record and \(keys); compare it with the names in the log")
    } else if !known.contains(name) {
      warn("\(name) has no record and \(keys); compare the name with the one in the log")
    }
  }

  /// Returns the key that `text` names, or all keys of the owner that it names.
  ///
  /// - Throws: If `text` is ambiguous. It may be a secret, so errors omit it.
  private static func find(_ text: String, in keys: [APIKey]) throws(FatalError) -> [APIKey] {
    let hash = SHA256Hash(of: text)
    let named = keys.filter { key in
      // People choose the names of personal keys, and could make another key's ID or owner ambiguous.
      let hasName = key.personal == nil && key.label == text
      return hasName || key.keyHash == hash || [key.id, "\(key.owner)/\(key.label)"].contains(text)
    }
    let owned = keys.filter { $0.owner == UserName.normalized(text) }
    if named.count + min(owned.count, 1) == 1 { return named + owned }
    let count = Set((named + owned).map(\.keyHash)).count
    guard count <= 1 else {
      throw FatalError("\(count) keys match: use an ID from `cortex-api keys list`")
    }
    return named
  }

  struct Create: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Create a key and print it. The file keeps only its hash.")

    @OptionGroup var file: KeysFile
    @Option(help: "The user's name.", transform: UserName.normalized)
    var owner: String
    @Option(
      help:
        "The user's team, if they have none yet. A front end with a team can name only its members."
    )
    var team: String?
    @OptionGroup var options: KeyOptions

    func run() throws {
      let secret = APIKeys.prefix + RandomID().text
      try file.edit { contents, keys in
        var entry = JSONObject()
        entry["owner"] = .string(owner)
        try options.write(to: &entry, others: keys)
        if let team {
          if let current = contents.users[owner]?["team"]?.string, current != team {
            throw UsageError(
              "team", value: team,
              allowed: "the user's team, \(current); `cortex-api keys user` moves the user")
          }
          contents.set("team", to: .string(team), for: owner)
        }
        if entry["user_header"] == nil { warnOfMissingTeams(of: [owner], in: contents) }
        if !contents.blocks(of: owner).isEmpty { warn("\(owner) is blocked") }
        if entry["user_header"] != nil, entry["budget"] == nil {
          warn("a front end can invent users, so give its key, its team or the gateway a --budget")
        }
        entry["sha256"] = .string(SHA256Hash(of: secret).text)
        contents.keys.append(.object(entry))
      }
      print(secret)
    }
  }

  struct Update: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Change the given fields of a key. It keeps its secret.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The key itself, its ID, its name, or OWNER/NAME.")
    var key: String
    @OptionGroup var options: KeyOptions

    func run() throws {
      var lines: [String] = []
      try file.edit { contents, keys in
        let matches = try find(key, in: keys)
        guard let old = matches.first, matches.count == 1 else {
          let note = contents.mentionsPersonalKeys ? ". Personal keys cannot be updated" : ""
          throw FatalError(
            "\(matches.count) keys match: use an ID from `cortex-api keys list`\(note)")
        }
        let others = keys.filter { $0.keyHash != old.keyHash }
        let before = contents.keys[old.entryNumber - 1]
        var entry = before.object ?? JSONObject()
        try options.write(to: &entry, others: others)
        lines = ["updated \(old.owner)/\(options.name ?? old.label)"]
        // What is spent through a front end is always counted for its key.
        let isCounted = old.limits.budget != nil || old.userHeader != nil
        if entry["budget"] != nil, !isCounted || entry["budget_period"] != before["budget_period"] {
          lines.append("its own budget counts from now")
        }
        contents.keys[old.entryNumber - 1] = .object(entry)
      }
      print(lines.joined(separator: "\n"))
    }
  }

  struct List: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "List all keys, without their secrets, and the users and teams.")

    @OptionGroup var file: KeysFile
    @OptionGroup var store: PersonalKeyStoreOptions

    func run() async throws {
      let (contents, keys) = try file.read()
      let now = Int64(SystemTime().unixSeconds)
      let limits = ["budget", "budget_period", "models", "tools"]
      let entries = zip(keys.all, contents.keys).map { key, entry in
        var entry = entry
        if key.isExpired(at: now) { entry["expires"] = "expired" }
        return (key: key.id, value: entry)
      }
      let teams = contents.teams.members.map { member in
        var entry = member.value
        if contents.defaultTeam?.string == member.key { entry["default"] = true }
        return (key: member.key, value: entry)
      }
      let tables = [
        table(
          "id", ["owner", "name", "expires", "requests_per_minute", "user_header"] + limits, entries
        ),
        table(
          "user", ["team", "blocked"] + limits, contents.users.members.map { ($0.key, $0.value) }),
        table(
          "team", ["default", "user_budget"] + limits + ["personal_keys", "personal_key_days"],
          teams),
      ]
      print(tables.compactMap { $0 }.joined(separator: "\n"), terminator: "")
      let stored = try await store.keys(beside: file, contents)
      let claimed = try await store.claimedTeams(of: Set(stored.map(\.owner)), beside: file)
      let personal = stored.map { key in
        let team = try? keys.team(of: key.owner, claimed: claimed[key.owner])
        let end = key.end(after: try? keys.personalKeyDays(of: team))
        let entry: JSONValue = [
          "owner": .string(key.owner), "name": .string(key.label),
          "expires": .string(Int64(end) <= now ? "expired" : RFC3339Timestamp.text(seconds: end)),
        ]
        return (key: key.keyHash.abbreviation, value: entry)
      }
      guard !personal.isEmpty || keys.allowsPersonalKeys else { return }
      print("\nPersonal keys in \(store.location(beside: file)):")
      print(table("id", ["owner", "name", "expires"], personal) ?? "none\n", terminator: "")
    }

    /// Returns a column for each of `fields` that an entry has, or nil if there are no entries.
    private func table(
      _ title: String, _ fields: [String], _ entries: [(key: String, value: JSONValue)]
    ) -> String? {
      let columns = fields.filter { field in entries.contains { $0.value[field] != nil } }
      let rows = entries.map { name, entry in [name] + columns.map { entry[$0].map(text) ?? "-" } }
      return rows.isEmpty
        ? nil : TextTable.text([([title] + columns).map { $0.uppercased() }] + rows)
    }

    private func text(_ value: JSONValue) -> String {
      if let list = value.array {
        return list.isEmpty ? "none" : list.map(text).joined(separator: ",")
      }
      return value.string ?? String(decoding: value.encoded, as: UTF8.self)
    }
  }

  struct Revoke: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Remove a key, which also ends its open streams and sessions.")

    @OptionGroup var file: KeysFile
    @OptionGroup var store: PersonalKeyStoreOptions
    @Argument(
      help: """
        The key itself, its ID, OWNER/NAME, the name of a key of the file, or an owner for all their \
        keys.
        """)
    var key: String

    func run() async throws {
      let (contents, listed) = try file.read()
      let personal: [PersonalKey]
      do {
        personal = try await store.keys(beside: file, contents)
      } catch {
        guard let matches = try? find(key, in: listed.all), !matches.isEmpty else { throw error }
        try remove(Set(matches.map(\.keyHash)))
        // An owner can have personal keys too.
        if listed.owners.contains(UserName.normalized(key)) { throw error }
        return
      }
      if contents.mentionsPersonalKeys {
        StandardStream.write("Personal keys are in \(store.location(beside: file)).\n", to: 2)
      }
      let matches = try find(key, in: listed.all + personal.map(\.entry))
      guard !matches.isEmpty else {
        var reason = "0 keys match: use an ID from `cortex-api keys list`"
        if contents.mentionsPersonalKeys {
          // This may repeat a revocation that was not confirmed.
          try await store.revoke([], beside: file)
          reason += ". All earlier revocations are confirmed"
        }
        throw FatalError(reason)
      }
      let inFile = Set(matches.filter { $0.personal == nil }.map(\.keyHash))
      if !inFile.isEmpty { try remove(inFile) }
      let stored = matches.compactMap(\.personal)
      if !stored.isEmpty { try await store.revoke(stored, beside: file) }
      for match in stored { print("revoked \(match.owner)/\(match.label)") }
    }

    /// Removes keys from the file.
    private func remove(_ hashes: Set<SHA256Hash>) throws {
      var matches: [APIKey] = []
      try file.edit { contents, keys in
        matches = keys.filter { hashes.contains($0.keyHash) }
        for match in matches.reversed() { contents.keys.remove(at: match.entryNumber - 1) }
        if let owner = matches.first?.owner, contents.users[owner] != nil,
          contents.blocks(of: owner).isEmpty,
          keys.count(where: { $0.owner == owner }) == matches.count
        {
          warn(
            "\(owner) keeps a record, which admits their tokens; `keys user --delete` removes it")
        }
      }
      for match in matches { print("revoked \(match.owner)/\(match.label)") }
    }
  }

  struct Team: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Add or change a team. Its members share its budget, and have its models and tools."
    )

    @OptionGroup var file: KeysFile
    @Argument(help: "The team's name.")
    var name: String
    @Option(help: "The amount that each member may spend per period, in place of the gateway's.")
    var userBudget: String?
    @Flag(
      name: .customLong("default"), inversion: .prefixedNo,
      help: "Make it the team of everyone whose record and token name none.")
    var isDefault: Bool?
    @Flag(inversion: .prefixedNo, help: "Let members who sign in with a token make their own keys.")
    var personalKeys: Bool?
    @Option(help: "How many days such keys last (default: \(PersonalKey.defaultDays)).")
    var personalKeyDays: Int?
    @OptionGroup var options: SharedKeyOptions

    func run() throws {
      var isNew = false
      try file.edit { contents, keys in
        isNew = contents.teams[name] == nil
        var entry = contents.teams[name]?.object ?? JSONObject()
        try options.write(to: &entry)
        if let userBudget {
          entry["user_budget"] = try JSONValue(amount: userBudget, option: "user-budget")
        }
        if let personalKeys { entry["personal_keys"] = .bool(personalKeys) }
        if let personalKeyDays { entry["personal_key_days"] = .whole(personalKeyDays) }
        let isFirst = contents.teams.members.isEmpty
        contents.teams[name] = .object(entry)
        if isDefault == true { contents.defaultTeam = .string(name) }
        if isDefault == false, contents.defaultTeam?.string == name { contents.defaultTeam = nil }
        if isFirst || isDefault == false {
          warnOfMissingTeams(of: keys.filter { $0.userHeader == nil }.map(\.owner), in: contents)
        }
      }
      // A mistyped name makes a new team, and leaves the intended one without its limits.
      print(isNew ? "added \(name)" : "updated \(name)")
    }
  }

  struct User: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: """
        Add or change a user, whose tokens are then admitted. The limits replace those that the team \
        gives its members.
        """)

    @OptionGroup var file: KeysFile
    @Argument(
      help: """
        The name that the user has as a key's owner, in tokens and in front ends. One * stands for any \
        text, as in *@example.com.
        """,
      transform: UserName.normalized)
    var name: String
    @Option(help: "The user's team. It overrides a team in the user's token.")
    var team: String?
    @Flag(help: "Delete the user's record. Their keys and a block stay.")
    var delete = false
    @OptionGroup var options: SharedKeyOptions

    func run() throws {
      var entry = JSONObject()
      var known: [String] = []
      var hasPersonalKeys = false
      try file.edit { contents, keys in
        hasPersonalKeys = contents.mentionsPersonalKeys
        known = contents.users.members.map(\.key) + keys.map(\.owner)
        let before = contents.users[name]?.object
        entry = before ?? JSONObject()
        try options.write(to: &entry)
        if let team { entry["team"] = .string(team) }
        guard delete else {
          contents.users[name] = .object(entry)
          return
        }
        guard before != nil else { throw FatalError("\(name) has no record") }
        guard entry == before else { throw FatalError("--delete takes no other options") }
        contents.deleteRecord(of: name)
      }
      let isNew = !known.contains(name)
      if isNew, !entry.members.isEmpty {
        warnOfUnknownUser(name, among: known, lacksPersonalKeys: hasPersonalKeys)
      }
      print("\(delete ? "deleted" : isNew ? "added" : "updated") \(name)")
    }
  }

  struct Block: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract:
        "Refuse a user's keys, tokens and requests through front ends, and end their open streams.")

    @OptionGroup var file: KeysFile
    @OptionGroup var store: PersonalKeyStoreOptions
    @Argument(
      help:
        "The user's name, as the log and the operator's page show it, or a pattern. Case is ignored.",
      transform: { UserName.normalized(ConfiguredName.trimmed($0)) })
    var name: String

    func run() async throws {
      // A block in a new file, because of a wrong path, would stop nobody.
      let (contents, before) = try file.read()
      try file.edit { contents, _ in contents.set("blocked", to: true, for: name) }
      // The block does not wait for the store.
      let personal =
        contents.mentionsPersonalKeys ? try? await store.keys(beside: file, contents) : []
      let known = Array(before.owners) + before.users.keys + (personal ?? []).map(\.owner)
      warnOfUnknownUser(name, among: known, lacksPersonalKeys: personal == nil)
      print("blocked \(name)")
    }
  }

  struct Unblock: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Let a blocked user in again, with the keys and the limits that they had.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The user's name.")
    var name: String

    func run() throws {
      try file.edit { contents, _ in
        let matches = contents.users.members.filter {
          BlockList.comparable($0.key) == BlockList.comparable(name) && $0.value["blocked"] == true
        }
        for match in matches { contents.unblock(match.key) }
        if let pattern = contents.blocks(of: name).first {
          throw FatalError("\(name) is blocked by the pattern \(pattern): unblock that first")
        }
        guard !matches.isEmpty else { throw FatalError("\(name) is not blocked") }
        if matches.allSatisfy({ contents.users[$0.key] == nil }) {
          warn("\(name) has no record now; if their tokens need one, add it with `keys user`")
        }
      }
      print("unblocked \(name)")
    }
  }
}
