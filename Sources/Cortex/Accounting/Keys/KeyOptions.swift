import ArgumentParser
import Core
import JSON
import ServiceKit

/// The fields that keys, users and teams share, as options of the `keys` commands.
///
/// They do not come from the environment, where `BUDGET` is the gateway's default.
struct SharedKeyOptions: ParsableArguments {
  @Option(help: "The amount that it may spend per period. The gateway then needs prices.")
  var budget: String?
  @Option(help: "The period of its budgets: day or month.")
  var budgetPeriod: String?
  @Option(help: "The allowed models, separated by commas. A trailing * matches any suffix.")
  var models: String?
  @Option(help: "What agents may use for it, separated by commas: \(ToolGrant.allowed).")
  var tools: String?
  @Option(help: "The fields to remove, separated by commas, such as budget,tools.")
  var remove: String?

  /// Changes only the fields that were given.
  func write(to entry: inout JSONObject) throws(UsageError) {
    for name in remove.map(JSONValue.init(list:))?.array?.compactMap(\.string) ?? [] {
      let field = String(name.map { $0 == "-" ? "_" : $0 })
      guard entry[field] != nil else {
        throw UsageError("remove", value: name, allowed: "fields that are set")
      }
      entry[field] = nil
    }
    if let budget { entry["budget"] = try JSONValue(amount: budget, option: "budget") }
    if let budgetPeriod { entry["budget_period"] = .string(budgetPeriod) }
    if let models { entry["models"] = JSONValue(list: models) }
    if let tools { entry["tools"] = JSONValue(list: tools) }
  }
}

/// The fields of an API key, as options of `keys create` and `keys update`.
struct KeyOptions: ParsableArguments {
  @Option(help: "A name that tells the owner's keys apart, such as laptop.")
  var name: String?
  @Option(help: "The last valid day in UTC, such as 2027-01-31.")
  var expires: String?
  @Option(help: "The most requests in any minute.")
  var requestsPerMinute: Int?
  @Option(help: "The tokens that it may use per interval.")
  var tokenLimit: Int?
  @Option(
    help: "For a front end: the header in which it names the user, such as X-OpenWebUI-User-Email.")
  var userHeader: String?
  @OptionGroup var shared: SharedKeyOptions

  /// Changes only the fields that were given.
  ///
  /// - Parameters:
  ///   - entry: The key's entry, which has its owner.
  ///   - others: The file's other keys.
  /// - Throws: If the name is taken or the date has passed.
  func write(to entry: inout JSONObject, others: [APIKey]) throws(UsageError) {
    if others.contains(where: { $0.owner == entry["owner"]?.string && $0.label == name }) {
      throw UsageError(
        "name", value: name,
        allowed: "a name that the owner does not use yet; `cortex-api keys update` changes a key")
    }
    if let end = expires.flatMap(APIKeysReader.unixTime), end <= Int64(SystemTime().unixSeconds) {
      throw UsageError("expires", value: expires, allowed: "a date that has not passed")
    }
    try shared.write(to: &entry)
    if let name { entry["name"] = .string(name) }
    if let expires { entry["expires"] = .string(expires) }
    if let requestsPerMinute { entry["requests_per_minute"] = .number("\(requestsPerMinute)") }
    if let tokenLimit { entry["token_limit"] = .number("\(tokenLimit)") }
    if let userHeader { entry["user_header"] = .string(userHeader) }
  }
}

extension JSONValue {
  /// An array of the strings between commas.
  init(list text: String) {
    self = .array(text.split(separator: ",").map { .string($0.trimmingBlanks()) })
  }

  init(amount text: String, option: String) throws(UsageError) {
    guard let amount = Money(parsing: text) else {
      throw UsageError(option, value: text, allowed: Money.allowed)
    }
    self = .number(amount.description)
  }
}
