import LLMProtocols
import TestSupport
import Testing

@testable import Accounting

@Suite struct CallerTests {
  private static let names = ["web", "search", "github"]

  /// The same list for models and tools, as fields of the keys file.
  private func fields(_ list: Set<String>?) -> String {
    guard let list else { return #""budget": 1"# }
    let text = list.map { "\"\($0)\"" }.joined(separator: ",")
    return #""models": [\#(text)], "tools": [\#(text)]"#
  }

  @Test(arguments: 0..<200 as Range<UInt64>)
  func aCallerHasOnlyWhatBothTheKeyAndTheUserAllow(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    func list() -> Set<String>? {
      let chosen = Set(Self.names.filter { _ in Bool.random(using: &random) })
      return chosen.isEmpty ? nil : chosen
    }
    let (team, user, key) = (list(), list(), list())
    let header = Bool.random(using: &random) ? #""user_header": "X-User", "# : ""
    let text = """
      {"teams": {"t": {\(fields(team))}}, "users": {"ada": {"team": "t", \(fields(user))}},
       "keys": [{"sha256": "\(SHA256Hash(of: "secret").text)", "team": "t", \(header)
                 "owner": "\(header.isEmpty ? "ada" : "chat")", \(fields(key))}]}
      """
    let file = try APIKeysReader.read(Array(text.utf8))
    let caller = try Caller(
      "ada", key: file.all.first, claimedTeams: ["other"], in: file, defaultTools: [.slack])
    let lists = [user ?? team, key].compactMap { $0 }
    let allowed = lists.reduce(Set(Self.names)) { $0.intersection($1) }
    #expect(Set(Self.names.filter(caller.mayUse)) == allowed)
    #expect(Set(caller.tools.map(\.description)) == (lists.isEmpty ? [] : allowed))
    #expect(caller.team == "t")
    #expect(caller.account == "user:ada")
  }
}
