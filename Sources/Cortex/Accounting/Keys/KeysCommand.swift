package import ArgumentParser
import Core
import JSON
import LLMProtocols
import ServiceKit

/// `cortex-api keys`, which edits the API keys file.
package struct KeysCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "keys",
    abstract: "Create, list and revoke API keys. A running gateway follows the file.",
    subcommands: [Create.self, List.self, Revoke.self, Team.self])

  package init() {}

  /// These do not come from the environment, where `BUDGET` is the gateway's default.
  struct BudgetOptions: ParsableArguments {
    @Option(help: "The amount that it may spend per period. The gateway then needs prices.")
    var budget: String?
    @Option(help: "The period of --budget: day or month.")
    var budgetPeriod: String?

    func write(to entry: inout JSONObject) throws(UsageError) {
      if let budgetPeriod { entry["budget_period"] = .string(budgetPeriod) }
      guard let budget else { return }
      guard let amount = Money(parsing: budget) else {
        throw UsageError("budget", value: budget, allowed: Money.allowed)
      }
      entry["budget"] = .number(amount.description)
    }
  }

  struct Create: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Create a key and print it. The file keeps only its hash.")

    @OptionGroup var file: KeysFile
    @Option(help: "The user's name.")
    var owner: String
    @Option(help: "A name that tells the owner's keys apart, such as laptop.")
    var name: String?
    @Option(help: "The team whose budget it also spends.")
    var team: String?
    @Option(help: "The last valid day in UTC, such as 2027-01-31.")
    var expires: String?
    @Option(help: "The allowed models, separated by commas. A trailing * matches any suffix.")
    var models: String?
    @Option(help: "The most requests in any minute.")
    var requestsPerMinute: Int?
    @Option(help: "The tokens that it may use per interval.")
    var tokenLimit: Int?
    @OptionGroup var budget: BudgetOptions

    func run() throws {
      let secret = "sk-cortex-" + RandomID().text
      var entry = JSONObject()
      entry["owner"] = .string(owner)
      entry["name"] = name.map(JSONValue.string)
      entry["team"] = team.map(JSONValue.string)
      entry["expires"] = expires.map(JSONValue.string)
      entry["models"] = models.map {
        .array($0.split(separator: ",").map { .string(String($0.trimmingBlanks())) })
      }
      entry["requests_per_minute"] = requestsPerMinute.map { .number("\($0)") }
      entry["token_limit"] = tokenLimit.map { .number("\($0)") }
      try budget.write(to: &entry)
      entry["sha256"] = .string(SHA256Hash(of: secret).text)
      try file.edit { contents, _ in contents.keys.append(.object(entry)) }
      print(secret)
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
      ]
      let rows = zip(keys.all, contents.keys).map { key, entry in
        let isExpired = key.isExpired(at: Int64(SystemTime().unixSeconds))
        let cells: [String?] = [
          key.id, key.owner, entry["name"]?.string, key.team,
          isExpired ? "expired" : entry["expires"]?.string,
          key.requestsPerMinute?.description, text(key.budget), text(key.teamBudget),
          key.models?.map(\.text).joined(separator: ",") ?? "*",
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
    @Argument(help: "The key's ID, its name, or OWNER/NAME.")
    var key: String

    func run() throws {
      var message = ""
      try file.edit { contents, keys in
        let matches = keys.filter { [$0.id, $0.label, "\($0.owner)/\($0.label)"].contains(key) }
        guard let match = matches.first, matches.count == 1 else {
          throw FatalError("\(matches.count) keys match: use an ID from `cortex-api keys list`")
        }
        contents.keys.remove(at: match.entryNumber - 1)
        message = "revoked \(match.owner)/\(match.label)"
      }
      print(message)
    }
  }

  struct Team: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Set the budget that all keys of a team share.")

    @OptionGroup var file: KeysFile
    @Argument(help: "The team's name.")
    var name: String
    @OptionGroup var budget: BudgetOptions

    func run() throws {
      guard budget.budget != nil else {
        throw UsageError("budget", value: nil, allowed: Money.allowed)
      }
      try file.edit { contents, _ in
        var entry = contents.teams[name]?.object ?? JSONObject()
        try budget.write(to: &entry)
        contents.teams[name] = .object(entry)
      }
    }
  }
}
