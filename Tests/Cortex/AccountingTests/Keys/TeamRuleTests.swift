import ArgumentParser
import FoundationEssentials
import JSON
import LLMProtocols
import LocalServers
import TestSupport
import Testing

@testable import Accounting

/// Generated histories of requests with keys, tokens and front ends, beside a model of the rule for a person's team.
@Suite struct TeamRuleTests {
  private struct Record {
    let team: String?
    let hasOwnModel: Bool
    let isBlocked: Bool
  }

  private enum Way: CaseIterable { case key, token, proxy, openFrontEnd, teamsFrontEnd }

  private static let people = ["ada", "bob", "cy"]
  private static let claims: [[String]] = [
    [], ["eng"], ["sales"], ["x"], ["sales", "a", "eng"], ["x", "y"],
  ]

  /// Each team has one model of its own name. So has each record that has a model.
  private func file(teams: [String], defaultTeam: String?, _ records: [String: Record]) -> JSONValue
  {
    var file: JSONValue = ["teams": [:], "users": [:]]
    for team in teams { file["teams"]?[team] = ["models": [.string(team)]] }
    for (name, record) in records {
      var entry: JSONValue = ["blocked": .bool(record.isBlocked)]
      entry["team"] = record.team.map(JSONValue.string)
      entry["models"] = record.hasOwnModel ? [.string(name)] : nil
      file["users"]?[name] = entry
    }
    file["default_team"] = defaultTeam.map(JSONValue.string)
    file["keys"] = .array(
      (Self.people + ["chat", "bot"]).map { owner in
        var key: JSONValue = [
          "owner": .string(owner), "sha256": .string(SHA256Hash(of: owner).text),
        ]
        if !Self.people.contains(owner) { key["user_header"] = "X-User" }
        if owner == "bot" { key["team"] = teams.first.map(JSONValue.string) }
        return key
      })
    return file
  }

  @Test(arguments: 0..<150 as Range<UInt64>)
  func aPersonHasOneTeamOnEveryWayIn(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    func chance(_ inverse: Int) -> Bool { Int.random(in: 0..<inverse, using: &random) == 0 }
    let teams = chance(5) ? [] : ["eng", "sales"]
    let defaultTeam = chance(2) ? teams.randomElement(using: &random) : nil
    let hasClaim = !chance(4)
    var records: [String: Record] = [:]
    for name in Self.people {
      records[name] = Record(
        team: chance(3) ? teams.randomElement(using: &random) : nil, hasOwnModel: chance(3),
        isBlocked: chance(8))
    }
    let folder = try TemporaryDirectory.make()
    defer { try? FileManager.default.removeItem(atPath: folder) }
    let path = "\(folder)/keys.json"
    try Data(file(teams: teams, defaultTeam: defaultTeam, records).encoded).write(
      to: URL(filePath: path))
    var options = try UserOptions.parse([])
    options.teamClaim = hasClaim ? "groups" : nil

    let issuer = ScriptedIssuer()
    try await issuer.withVerifier(teamClaim: options.teamClaim) { verifier in
      let users = UserDirectory(
        options, keys: try KeyRing(path: path, hasPrices: true, logger: .silent), tokens: verifier,
        records: OwnershipRecords(store: MemoryOwnershipStore()))
      var latest: [String: [String]] = [:]
      for _ in 0..<20 {
        let name = try #require(Self.people.randomElement(using: &random))
        let way = try #require(Way.allCases.randomElement(using: &random))
        let claim = try #require(Self.claims.randomElement(using: &random))
        let credential =
          switch way {
          case .key: name
          case .token:
            try issuer.token(["sub": .string(name), "groups": .array(claim.map(JSONValue.string))])
          case .proxy: "placeholder"
          case .openFrontEnd: "chat"
          case .teamsFrontEnd: "bot"
          }
        let proxied = way == .proxy ? SignedInUser(name: name, teams: hasClaim ? claim : nil) : nil
        var caller: Caller?
        do throws(APIError) {
          caller = try await users.caller(credentials: [credential], proxied: proxied) { _ in name }
        } catch {
          #expect(error.status == 403)
        }

        let record = try #require(records[name])
        if hasClaim, [.token, .proxy].contains(way) { latest[name] = claim }
        let claimed = latest[name] ?? []
        let team =
          record.team ?? (claimed.isEmpty ? defaultTeam : claimed.filter(teams.contains).min())
        let needsTeam = hasClaim || !teams.isEmpty
        let isOutsider = way == .teamsFrontEnd && !teams.isEmpty && team != teams.first
        let isRefused = record.isBlocked || isOutsider || (needsTeam && team == nil)
        #expect((caller == nil) == isRefused, "\(name) by \(way)")
        guard let caller else { continue }
        #expect(caller.name == name)
        #expect(caller.team == team)
        let models = Self.people + ["eng", "sales"]
        let allowed = (record.hasOwnModel ? name : team).map { [$0] } ?? models
        #expect(models.filter(caller.mayUse) == allowed)
      }
    }
  }
}
