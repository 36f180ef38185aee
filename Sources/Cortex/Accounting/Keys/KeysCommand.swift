package import ArgumentParser
import Core
import JSON
import LLMProtocols
import ServiceKit

/// `cortex-api keys`, which edits the API keys file.
package struct KeysCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "keys",
    abstract: "Create, list, change and revoke API keys. A running gateway follows the file.",
    subcommands: [Create.self, List.self, Update.self, Revoke.self, Team.self, User.self])

  package init() {}

  private static var month: String {
    Period(.month, containing: Int64(SystemTime().unixSeconds)).name
  }

  /// Returns the key that `text` names, or all keys of the owner that it names.
  ///
  /// - Throws: If there is none, or `text` is ambiguous. It may be a secret, so errors omit it.
  private static func find(_ text: String, in keys: [APIKey]) throws(FatalError) -> [APIKey] {
    let hash = SHA256Hash(of: text)
    let named = keys.filter {
      $0.keyHash == hash || [$0.id, $0.label, "\($0.owner)/\($0.label)"].contains(text)
    }
    let owned = keys.filter { $0.owner == text }
    if named.count + min(owned.count, 1) == 1 { return named + owned }
    let count = Set((named + owned).map(\.keyHash)).count
    guard count == 1 else {
      throw FatalError("\(count) keys match: use an ID from `cortex-api keys list`")
    }
    return named
  }

  struct Create: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Create a key and print it. The file keeps only its hash.")

    @OptionGroup var file: KeysFile
    @Option(help: "The user's name.")
    var owner: String
    @OptionGroup var options: KeyOptions

    func run() throws {
      let secret = APIKeys.prefix + RandomID().text
      try file.edit { contents, keys in
        var entry = JSONObject()
        entry["owner"] = .string(owner)
        try options.write(to: &entry, teams: contents.teams, others: keys)
        let heir = keys.first { $0.owner == owner && $0.budget?.inheritedMonth == month }
        if let heir, entry["budget"] == nil {
          let warning = "until the month ends, this key also spends the budget of \(heir.label)"
          _ = StandardStream.write("warning: \(warning), unless it has its own\n", to: 2)
        }
        entry["sha256"] = .string(SHA256Hash(of: secret).text)
        contents.keys.append(.object(entry))
      }
      print(secret)
    }
  }

  struct Update: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Change the given fields of a key. It keeps its secret and its spend.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The key itself, its ID, its name, or OWNER/NAME.")
    var key: String
    @OptionGroup var options: KeyOptions

    func run() throws {
      var lines: [String] = []
      try file.edit { contents, keys in
        let matches = try find(key, in: keys)
        guard let old = matches.first, matches.count == 1 else {
          throw FatalError("\(matches.count) keys match: use an ID from `cortex-api keys list`")
        }
        let others = keys.filter { $0.keyHash != old.keyHash }
        let before = contents.keys[old.entryNumber - 1]
        var entry = before.object ?? JSONObject()
        try options.write(to: &entry, teams: contents.teams, others: others)
        lines = ["updated \(old.owner)/\(options.name ?? old.label)"]
        // What people have spent is always counted for their key.
        if old.budget == nil, entry["budget"] != nil, old.userHeader == nil {
          let sharing = others.filter { $0.budget == nil || $0.budget?.inheritedMonth == month }
          if sharing.contains(where: { $0.owner == old.owner }) {
            lines.append("its budget counts from now; other keys share what it has spent so far")
          } else {
            entry["budget_since"] = .string(month)
          }
        }
        if old.budget != nil, entry["budget"] == nil {
          entry["budget_since"] = nil
          lines.append("it now shares its owner's budget, which has its own count")
        }
        if entry["budget_period"] != before["budget_period"] {
          lines.append("if this changes the period, its budget counts from now")
        }
        contents.keys[old.entryNumber - 1] = .object(entry)
      }
      print(lines.joined(separator: "\n"))
    }
  }

  struct List: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "List the keys, without their secrets.")

    @OptionGroup var file: KeysFile

    func run() throws {
      let (contents, keys) = try file.read()
      let header = [
        "ID", "OWNER", "NAME", "TEAM", "EXPIRES", "REQUESTS/MIN", "BUDGET", "TEAM BUDGET", "MODELS",
        "TOOLS",
      ]
      let rows = zip(keys.all, contents.keys).map { key, entry in
        let isExpired = key.isExpired(at: Int64(SystemTime().unixSeconds))
        let cells: [String?] = [
          key.id, key.owner, entry["name"]?.string, key.team,
          isExpired ? "expired" : entry["expires"]?.string,
          key.requestsPerMinute?.description, text(key.budget), text(key.teamBudget),
          key.models?.map(\.text).joined(separator: ",") ?? "*",
          key.tools.isEmpty ? nil : key.tools.map(\.description).sorted().joined(separator: ","),
        ]
        return cells.map { $0 ?? "-" }
      }
      print(TextTable.text([header] + rows), terminator: "")
    }

    private func text(_ budget: MoneyBudget?) -> String? {
      budget?.limit.map { $0.description + (budget?.period.map { "/\($0)" } ?? "") }
    }
  }

  struct Revoke: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Remove a key, which also ends its open streams and sessions.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The key itself, its ID, its name, OWNER/NAME, or an owner for all their keys.")
    var key: String

    func run() throws {
      var matches: [APIKey] = []
      try file.edit { contents, keys in
        matches = try find(key, in: keys)
        for match in matches.reversed() { contents.keys.remove(at: match.entryNumber - 1) }
      }
      for match in matches { print("revoked \(match.owner)/\(match.label)") }
    }
  }

  struct Team: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Add a team, or change the budget and the tools that its keys share.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The team's name.")
    var name: String
    @OptionGroup var options: SharedKeyOptions

    func run() throws {
      try file.edit { contents, _ in
        var entry = contents.teams[name]?.object ?? JSONObject()
        try options.write(to: &entry)
        contents.teams[name] = .object(entry)
      }
    }
  }

  struct User: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Set the tools of a user whom a service mesh identifies, in place of --agent-tools."
    )

    @OptionGroup var file: KeysFile
    @Argument(help: "The user's name, as in X-Auth-Request-User.")
    var name: String
    @Option(help: "What agents may use for the user, separated by commas: \(ToolGrant.allowed).")
    var tools: String

    func run() throws {
      try file.edit { contents, _ in contents.users[name] = ["tools": JSONValue(list: tools)] }
    }
  }
}
