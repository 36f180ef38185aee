import LLMProtocols
import ServiceKit
import Testing

@testable import Accounting

@Suite struct UserRecordTests {
  private func file(users: String, keys: String = "") throws -> APIKeys {
    let text = """
      {"default_team": "all", "teams": {"all": {}, "eng": {}, "Ops": {}}, "users": {\(users)},
       "keys": [\(keys)]}
      """
    return try APIKeysReader.read(Array(text.utf8))
  }

  @Test func aRecordIsCompletedByTheLongestPatternsFirst() throws {
    let file = try file(
      users: """
        "*": {"budget": 1, "team": "all", "models": ["a"]}, "*@Acme.example": {"budget": 2, "team": "eng"},
        "ada@acme.example": {"budget": 3}
        """)
    let records = ["ada@acme.example", "bob@acme.example", "eve"].map(file.record(of:))
    #expect(records.map { $0?.limits.budget?.description } == ["3", "2", "1"])
    #expect(records.map { $0?.team } == ["eng", "eng", "all"])
    #expect(records.map { $0?.limits.allows(model: "b") } == [false, false, false])
  }

  @Test(
    arguments: [
      (["all", "eng"], "eng"), (["Ops", "eng"], "eng"), (["Everyone", "Ops"], "Ops"),
      (["Everyone"], "all"),
    ] as [([String], String)])
  func theDefaultTeamComesLastAndCapitalsDoNotComeFirst(groups: [String], team: String) throws {
    #expect(try file(users: "").team(of: "ada", claimed: groups) == team)
  }

  @Test(arguments: [" ada", "ada ", #"ada\u00a0"#, #"\u200bada"#, #"ada\t"#])
  func aNameWithBlanksIsRefusedUnlessItIsBlocked(name: String) throws {
    #expect(throws: ConfigurationError.self) { try file(users: #""\#(name)": {"budget": 1}"#) }
    let blocked = try file(users: #""ada": {}, "\#(name)": {"blocked": true}"#).blocked
    #expect(blocked.contains("Ada"))
    #expect(!blocked.contains("bob"))
  }

  @Test func aPatternBlocksThoseWithARecordToo() throws {
    let blocked = try file(users: #""*@Old.example": {"blocked": true}, "a@old.example": {}"#)
      .blocked
    #expect(blocked.contains("A@old.example"))
    #expect(!blocked.contains("a@bold.example"))
  }

  @Test(arguments: [
    #""*@*.example": {}"#, #""ada": {"models": ["a,b"]}"#, #""ada": {"models": ["a "]}"#,
    #""ada": {"team": "eng "}"#, #""ada": {"tools": ["mcp: a"]}"#,
  ])
  func aMistypedEntryIsRefused(users: String) {
    #expect(throws: ConfigurationError.self) { try file(users: users) }
  }

  @Test func twoSpellingsOfAnAddressHaveTheStricterLimits() throws {
    let keys = ["Bob@x": "eng", "bob@x": "Ops"].sorted { $0.key < $1.key }.map { owner, team in
      #"{"owner": "\#(owner)", "team": "\#(team)", "sha256": "\#(SHA256Hash(of: owner).text)"}"#
    }
    let file = try file(
      users: """
        "Ada@x": {"budget": 2, "budget_period": "day", "models": ["a*", "b"], "tools": ["web", "slack"]},
        "ada@x": {"budget": 9, "team": "eng", "models": ["a1", "c"], "tools": ["web"]}
        """, keys: keys.joined(separator: ","))
    let record = try #require(file.record(of: "ada@x"))
    #expect(record.team == "eng")
    #expect(record.limits.budget?.description == "9")
    #expect(record.limits.period == nil)
    #expect(record.limits.models?.map(\.text) == ["a1"])
    #expect(record.limits.tools == [.web])
    #expect(file.record(of: "bob@x")?.team == "eng")
    #expect(file.mergedUsers == ["ada@x", "bob@x"])
  }

  @Test(arguments: [(1, true), (2, false)])
  func aLaterVersionIsRefused(version: Int, isRead: Bool) {
    let text = "{\"version\": \(version), \"keys\": []}"
    #expect(((try? APIKeysReader.read(Array(text.utf8))) != nil) == isRead)
  }
}
