import Core
import LLMProtocols
import ServiceKit

/// Reads the `--jwt-issuers` file: the issuers of tokens other than the first.
///
/// ```json
/// {"issuers": [{"issuer": "https://kubernetes.default.svc", "audiences": ["cortex-api"], "user_claim": "sub",
///               "user_prefix": "pod:", "team_claim": "kubernetes.io.namespace", "teams": ["search"]}]}
/// ```
enum IssuersFile {
  struct Entry: Sendable {
    var rules: ClaimRules
    /// The URL or file of the key set. Nil for discovery.
    let keys: String?
  }

  static let maximumBytes = 1 << 20
  private static let fields = [
    "issuer", "audiences", "keys", "user_claim", "user_prefix", "team_claim", "teams",
  ]
  private static let allowedList = "a list of names, each without whitespace around it"

  /// - Parameters:
  ///   - first: The issuer of `--jwt-issuer`, which no entry may repeat.
  /// - Throws: Every problem in the file.
  static func read(_ bytes: [UInt8], first: String?) throws(ConfigurationError) -> [Entry] {
    var entries: [Entry] = []
    try ConfigurationObject.read(bytes, fields: ["issuers"]) { file in
      file.forEach("issuers", count: 0...64, fields: fields) { object, _ in
        guard let entry = Self.entry(object) else { return }
        let rules = entry.rules
        if rules.issuer == first || entries.contains(where: { $0.rules.issuer == rules.issuer }) {
          object.report("issuer", "is named twice; one issuer can have several audiences")
        }
        if entries.contains(where: { $0.rules.userPrefix == rules.userPrefix }) {
          object.report("user_prefix", "duplicates another entry")
        }
        entries.append(entry)
      }
    }
    return entries
  }

  private static func entry(_ object: ConfigurationObject) -> Entry? {
    let allowed = ConfiguredName.allowed
    let issuer = object.required("issuer", toBe: allowed, ConfiguredName.checked)
    let audiences = object.required("audiences", toBe: allowedList, names)
    let userClaim = object.required("user_claim", toBe: allowed, ConfiguredName.checked)
    let userPrefix = object.required(
      "user_prefix",
      toBe: "lowercase letters, digits, dots or hyphens and then a colon, such as pod:",
      prefix)
    let teamClaim = object.optional("team_claim", toBe: allowed, ConfiguredName.checked)
    let teams = object.optional("teams", toBe: allowedList, names)
    let keys = object.optional("keys", as: String.self, toBe: "a URL or a path")
    if object.has("team_claim") != object.has("teams") {
      object.report(#""team_claim" and "teams", which lists those that it may name, go together"#)
    }
    guard let issuer, let audiences, let userClaim, let userPrefix else { return nil }
    let rules = ClaimRules(
      issuer: issuer, audiences: audiences, userClaim: userClaim, teamClaim: teamClaim,
      userPrefix: userPrefix, teams: Set(teams ?? []))
    return Entry(rules: rules, keys: keys)
  }

  private static func names(_ texts: [String]) -> [String]? {
    !texts.isEmpty && texts.allSatisfy { ConfiguredName.checked($0) != nil } ? texts : nil
  }

  /// The colon keeps a prefix from being the start of another, or of an address.
  private static func prefix(_ text: String) -> String? {
    let word = text.utf8.dropLast()
    let isWord = (1...32).contains(word.count) && word.allSatisfy { $0.isAlphanumeric(or: ".-") }
    return isWord && text.hasSuffix(":") && text == text.lowercased() ? text : nil
  }
}
