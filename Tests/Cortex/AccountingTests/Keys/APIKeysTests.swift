import LLMProtocols
import ServiceKit
import TestSupport
import Testing

@testable import Accounting

@Suite struct APIKeysTests {
  // printf %s sk-reader | sha256sum
  private static let reader = "8cdaaa8b381cbde70435d50a258849ac07086097c8ea3f38aa4db74a0e3c58ae"
  private static let writer = "de13fb9467de2ab7adcdb5b9e6b34fd387f62fa9131f2131bdb701041ca32e12"

  private func keys(_ text: String) throws -> APIKeys { try APIKeysReader.read(Array(text.utf8)) }

  /// A file with one more field in its only entry.
  private func key(_ field: String) throws -> APIKey {
    try #require(
      keys(#"{"keys": [{"sha256": "\#(Self.reader)", "owner": "ann", \#(field)}]}"#).all.first)
  }

  @Test func findsAKeyByItsHash() throws {
    let keys = try keys(
      """
      {"keys": [
        {"sha256": "\(Self.writer)", "owner": "team-b", "token_limit": 5000,
         "models": ["gpt-4o*", "o3"], "expires": "2027-01-31"},
        {"owner": "team-a", "sha256": "\(Self.reader.uppercased())"}
      ]}
      """)
    #expect(keys.all.map(\.owner) == ["team-b", "team-a"])
    let reader = try #require(keys.find("sk-reader"))
    #expect(reader.entryNumber == 2)
    #expect(reader.tokenLimit == nil)
    #expect(reader.limits.models == nil)
    #expect(!reader.isExpired(at: .max))
    let writer = try #require(keys.find("sk-writer"))
    #expect(writer.tokenLimit == 5000)
    let patterns = try #require(writer.limits.models)
    #expect(patterns.map { $0.matches("gpt-4o-mini") } == [true, false])
    #expect(patterns.map { $0.matches("o3") } == [false, true])
    for unknown in [
      "", "sk-reade", "sk-readers", "SK-READER", Self.reader,
      String(repeating: "x", count: 1 << 20),
    ] {
      #expect(keys.find(unknown) == nil)
    }
    #expect(try self.keys(#"{"keys": []}"#).find("sk-reader") == nil)
  }

  @Test func keysShareTheUsersTokensUnlessTheyHaveALimit() throws {
    let budgetKeys = try [#""models": ["*"]"#, #""token_limit": 1"#].map {
      try Caller("ann", key: key($0), claimedTeams: nil, in: .empty, defaultTools: []).budgetKey
    }
    #expect(budgetKeys == ["user:ann", "key:\(Self.reader)"])
  }

  @Test(arguments: [
    ("gpt-4o", "gpt-4o", true), ("gpt-4o", "gpt-4o-mini", false), ("gpt-4o*", "gpt-4o", true),
    ("gpt-4o*", "gpt-4o-mini", true), ("gpt-4o*", "gpt-4", false), ("*", "", true),
    ("*", "x", true), ("gpt-4o", "GPT-4o", false), ("\u{E9}", "e\u{301}", false),
  ])
  func trailingStarMatchesAnySuffix(pattern: String, model: String, isAllowed: Bool) throws {
    let models = try key(#""models": ["\#(pattern)"]"#).limits.models
    #expect(models?.map { $0.matches(model) } == [isAllowed])
  }

  @Test(
    arguments: [
      // date -u -d '2027-02-01' +%s
      ("2027-01-31", 1_801_440_000), ("2027-01-31T12:00:00Z", 1_801_396_800),
      ("1970-01-01", 86_400), ("2028-02-29", 1_835_481_600), ("2000-12-31T23:59:59Z", 978_307_199),
    ] as [(String, Int64)])
  func keyExpiresAtTheEndOfItsDay(text: String, expiry: Int64) throws {
    let key = try key(#""expires": "\#(text)""#)
    #expect(key.expiry == expiry)
    #expect(!key.isExpired(at: expiry - 1))
    #expect(key.isExpired(at: expiry))
  }

  // MARK: Invalid files

  private static let mustBeAList = #""keys" must be a list of 0 to 10000 objects"#

  private func problems(_ text: String) throws -> String {
    let error = try #require(
      #expect(throws: ConfigurationError.self) { try keys(text) })
    return "\(error)"
  }

  @Test(arguments: [
    #""sha256": "12""#, #""sha256": 5"#, #""sha256": "\#(String(repeating: "g", count: 64))""#,
    #""sha256": "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855""#,
    #""owner": """#, #""owner": "a\nb""#, #""owner": null"#,
    #""owner": "\#(String(repeating: "x", count: 257))""#, #""token_limit": 0"#,
    #""token_limit": "5""#, #""token_limit": 1.5"#, #""token_limit": -1"#,
    #""token_limit": 1000000000000001"#, #""token_limit": null"#, #""models": []"#,
    #""models": "gpt-4o""#, #""models": ["a*b"]"#, #""models": ["**"]"#, #""models": [""]"#,
    #""models": [1]"#, #""expires": "2027-02-29""#, #""expires": "2027-13-01""#,
    #""expires": "2027-00-01""#, #""expires": "2027-01-00""#, #""expires": "1969-12-31""#,
    #""expires": "31.01.2027""#, #""expires": "2027-01-31T24:00:00Z""#,
    #""expires": "2027-01-31T12:00:00+01:00""#, #""expires": 1801440000"#,
    #""expires": "2027-1-31""#, #""expires": "+027-01-31""#, #""name": "a\tb""#, #""team": 1"#,
    #""requests_per_minute": 0"#,
  ])
  func errorNamesTheInvalidFieldAndEntry(field: String) throws {
    let name = try #require(field.split(separator: "\"").first)
    let others = [#""sha256": "\#(Self.reader)""#, #""owner": "ann""#]
      .filter { !$0.hasPrefix("\"\(name)\"") }
    let text = try problems(
      #"{"keys": [{"owner": "bob", "sha256": "\#(Self.writer)"}, {"#
        + (others + [field]).joined(separator: ", ") + "}]}")
    let isHashOfEmptyKey = field.contains("e3b0c442")
    #expect(text.hasPrefix("entry 2: \"\(name)\" \(isHashOfEmptyKey ? "is" : "must be") "))
  }

  @Test(arguments: [
    ("", "it is not valid JSON"), ("[]", "it must be an object"), ("{}", mustBeAList),
    (#"{"keys": {}}"#, mustBeAList), (#"{"keys": [], "more": 1}"#, "a field is unknown"),
    (#"{"keys": [], "keys": []}"#, #""keys" appears twice"#),
    (#"{"keys": [5]}"#, "entry 1: it must be an object"),
    (#"{"keys": [{}]}"#, #"entry 1: "sha256" is missing; entry 1: "owner" is missing"#),
  ])
  func rejectsAnInvalidFile(text: String, problem: String) throws {
    #expect(try problems(text).hasPrefix(problem))
  }

  @Test func rejectsKeysThatGiveTheirOwnerTwoTeams() throws {
    let text = try problems(
      """
      {"teams": {"a": {}, "b": {}}, "keys": [
        {"sha256": "\(Self.reader)", "owner": "ann", "team": "a"},
        {"sha256": "\(Self.writer)", "owner": "ann", "team": "b"}
      ]}
      """)
    #expect(text.hasPrefix(#"entry 2: "team" is not that of the owner"#))
  }

  @Test func rejectsADuplicateKey() throws {
    let text = try problems(
      """
      {"keys": [
        {"sha256": "\(Self.reader)", "owner": "ann"}, {"sha256": "\(Self.writer)", "owner": "ann"},
        {"sha256": "\(Self.reader.uppercased())", "owner": "bob"}
      ]}
      """)
    #expect(text == #"entry 3: "sha256" duplicates entry 1"#)
  }

  @Test func reportsAllProblemsWithoutSecrets() throws {
    let text = try problems(
      """
      {"keys": [
        {"sha256": "sk-secret", "owner": "ann", "token_limit": 0},
        {"sha256": "\(Self.reader)", "owner": "ann", "owner": "bob", "sk-secret": 1},
        {"sha256": "\(Self.reader)"}
      ]}
      """)
    #expect(!text.contains("secret"))
    #expect(
      text == """
        entry 1: "sha256" must be a string of 64 hexadecimal digits; \
        entry 1: "token_limit" must be a whole number from 1 to 1000000000000000, without quotes; \
        entry 2: "owner" appears twice; \
        entry 2: a field is unknown; \
        allowed: sha256, owner, name, team, expires, requests_per_minute, token_limit, user_header, \
        user_budget, budget_since, budget, budget_period, models, tools; \
        entry 3: "owner" is missing
        """)
  }

  @Test func truncatesALongListOfProblems() throws {
    let entries = Array(repeating: "{}", count: 50).joined(separator: ",")
    #expect(try problems(#"{"keys": [\#(entries)]}"#).hasSuffix("; and 90 more"))
    let many = Array(repeating: "{}", count: 10_001).joined(separator: ",")
    #expect(try problems(#"{"keys": [\#(many)]}"#) == Self.mustBeAList)
  }

  @Test func mutatedFilesAreParsedOrRejected() throws {
    let text =
      #"{"keys":[{"sha256":"\#(Self.reader)","owner":"ann","token_limit":5,"#
      + #""models":["a*"],"expires":"2027-01-31T12:00:00Z"}]}"#
    var state: UInt64 = 7
    for _ in 0..<Soak.size(500, soaking: 3000) {
      var bytes = Array(text.utf8)
      for _ in 0..<3 {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        bytes[Int(state >> 33) % bytes.count] = UInt8(truncatingIfNeeded: state >> 24)
      }
      do throws(ConfigurationError) {
        #expect(try APIKeysReader.read(bytes).all.count == 1)
      } catch {
        #expect(!error.problems.isEmpty)
      }
    }
  }
}
