import ArgumentParser
import FoundationEssentials
import JSON
import LLMProtocols
import LocalServers
import ServiceKit
import TestSupport
import Testing

@testable import Accounting

/// Generated histories of requests with keys, personal keys, front ends and the tokens of two issuers, beside a model
/// of who is admitted and in which team.
@Suite struct TeamRuleTests {
  private struct Record {
    let team: String?
    let hasOwnModel: Bool
    let isBlocked: Bool
  }

  private enum Way: CaseIterable {
    case key, token, unverifiedToken, partnersToken, proxy, openFrontEnd, teamsFrontEnd, personalKey
  }

  /// What the operator has configured, and what follows from it.
  private struct Model {
    var teams: [String]
    var defaultTeam: String?
    var hasClaim: Bool
    var records: [String: Record] = [:]
    var patterns: Set<String> = []
    var teamsWithKeys: Set<String> = []
    /// The groups of each known person's latest token.
    var latest: [String: [String]] = [:]

    func admits(_ name: String, groups: [String]) -> Bool {
      let isPartner = name.hasPrefix("partner:")
      let matching =
        isPartner
        ? ["partner:*"] : name.hasSuffix("@acme.example") ? ["*", "*@acme.example"] : ["*"]
      return records[name] != nil || !patterns.isDisjoint(with: matching)
        || groups.contains(where: teams.contains)
    }

    func team(of name: String) -> String? {
      let named = (latest[name] ?? []).filter { teams.contains($0) && $0 != defaultTeam }
      return records[name]?.team ?? named.min() ?? defaultTeam
    }

    func allowsKeys(in team: String?) -> Bool { team.map(teamsWithKeys.contains) == true }

    /// Changes who is admitted or blocked, and which teams allow personal keys.
    mutating func edit(using random: inout SeededRandom) {
      func chance(_ inverse: Int) -> Bool { Int.random(in: 0..<inverse, using: &random) == 0 }
      records = [:]
      for name in TeamRuleTests.people where !name.hasPrefix("eve") && chance(2) {
        records[name] = Record(
          team: chance(3) ? teams.randomElement(using: &random) : nil, hasOwnModel: chance(3),
          isBlocked: chance(4))
      }
      patterns = Set(["*", "*@acme.example", "partner:*"].filter { _ in chance(4) })
      teamsWithKeys = Set(teams.filter { _ in !chance(4) })
    }

    /// Each team has one model of its own name. So has each record that has a model.
    var file: JSONValue {
      var file: JSONValue = ["teams": [:], "users": [:]]
      for team in teams {
        file["teams"]?[team] = [
          "models": [.string(team)], "personal_keys": .bool(teamsWithKeys.contains(team)),
        ]
      }
      for pattern in patterns.sorted() { file["users"]?[pattern] = [:] }
      for (name, record) in records {
        var entry: JSONValue = ["blocked": .bool(record.isBlocked)]
        entry["team"] = record.team.map(JSONValue.string)
        entry["models"] = record.hasOwnModel ? [.string(name)] : nil
        file["users"]?[name] = entry
      }
      file["default_team"] = defaultTeam.map(JSONValue.string)
      file["keys"] = .array(
        (TeamRuleTests.keyOwners + ["chat", "bot"]).map { owner in
          var key: JSONValue = [
            "owner": .string(owner), "sha256": .string(SHA256Hash(of: "key of \(owner)").text),
          ]
          if !owner.contains("@") { key["user_header"] = "X-User" }
          if owner == "bot" { key["team"] = teams.first.map(JSONValue.string) }
          return key
        })
      return file
    }
  }

  private static let keyOwners = ["ada@acme.example", "bob@acme.example"]
  /// They include a guest, outsiders whose addresses resemble the company's, and a name with the partner's prefix.
  private static let people =
    keyOwners + [
      "cy@acme.example", "guest@other.example", "eve@notacme.example", "eve@acme.example.org",
      "partner:ada@acme.example",
    ]
  private static let claims: [[String]] = [
    [], ["eng"], ["sales"], ["Everyone"], ["sales", "a", "eng"], ["x", "y"],
  ]

  @Test(arguments: 0..<150 as Range<UInt64>)
  func onlyNamedPeopleAreServedAndEachHasOneTeamOnEveryWayIn(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    func chance(_ inverse: Int) -> Bool { Int.random(in: 0..<inverse, using: &random) == 0 }
    let teams = chance(5) ? [] : ["eng", "sales"]
    var model = Model(
      teams: teams, defaultTeam: chance(2) ? teams.randomElement(using: &random) : nil,
      hasClaim: !chance(4))
    model.edit(using: &random)
    let folder = try TemporaryDirectory.make()
    defer { try? FileManager.default.removeItem(atPath: folder) }
    let path = "\(folder)/keys.json"
    try Data(model.file.encoded).write(to: URL(filePath: path))

    let issuer = ScriptedIssuer()
    let partner = ScriptedIssuer(name: "https://partner.example")
    var rules = issuer.rules(userClaim: "mail", teamClaim: model.hasClaim ? "groups" : nil)
    rules.foreignPrefixes = ["partner:"]
    var partnerRules = partner.rules(teamClaim: model.hasClaim ? "groups" : nil)
    partnerRules.userPrefix = "partner:"
    partnerRules.teams = teams.isEmpty ? [] : ["sales"]
    try await ScriptedIssuer.withVerifiers([(issuer, rules), (partner, partnerRules)]) { issuers in
      let ring = try KeyRing(path: path, issuers: issuers, logger: .silent)
      let store = MemoryPersonalKeyStore()
      let cache = PersonalKeyCache(
        store: store, file: ring, pause: .zero, time: ManualTime(), logger: .silent)
      let service = PersonalKeyService(store: store, cache: cache, file: ring, logger: .silent)
      let users = UserDirectory(
        try UserOptions.parse([]), keys: ring, tokens: issuers,
        records: OwnershipRecords(store: MemoryOwnershipStore()), personal: cache)
      async let _: Void? = try? cache.run()
      var made: [(secret: String, owner: String)] = []
      var revoked: Set<String> = []

      /// Lets a caller try to make a key, and sometimes to revoke anyone's.
      func manageKeys(as caller: Caller, isToken: Bool) async throws {
        var status = 200
        do throws(APIError) {
          let key = try await service.create(named: nil, for: caller)
          made.append((key["key"]?.string ?? "", caller.name))
        } catch {
          status = error.status
        }
        #expect(status == (isToken && model.allowsKeys(in: caller.team) ? 200 : 403))
        guard chance(3), let key = made.randomElement(using: &random) else { return }
        status = 200
        do throws(APIError) {
          _ = try await service.revoke(SHA256Hash(of: key.secret).abbreviation, for: caller)
        } catch {
          status = error.status
        }
        let isOwn = key.owner == caller.name && !revoked.contains(key.secret)
        #expect(status == (!isToken ? 403 : isOwn ? 200 : 404))
        if status == 200 { revoked.insert(key.secret) }
      }

      func expectLimits(of caller: Caller, named name: String) {
        let team = model.team(of: name)
        #expect(caller.name == name)
        #expect(caller.budgetKey == "user:\(name)")
        #expect(caller.team == team)
        let models = Self.people + ["eng", "sales"]
        let allowed =
          (model.records[name]?.hasOwnModel == true ? name : team).map { [$0] } ?? models
        #expect(models.filter(caller.mayUse) == allowed)
      }

      func use(_ key: (secret: String, owner: String)) async throws {
        var caller: Caller?
        var status = 200
        do throws(APIError) {
          caller = try await users.caller(credentials: [key.secret], proxied: nil) { _ in nil }
        } catch {
          status = error.status
        }
        let isAllowed =
          model.admits(key.owner, groups: model.latest[key.owner] ?? [])
          && model.records[key.owner]?.isBlocked != true
          && model.allowsKeys(in: model.team(of: key.owner))
        #expect(status == (revoked.contains(key.secret) ? 401 : isAllowed ? 200 : 403), "\(key)")
        guard let caller else { return }
        expectLimits(of: caller, named: key.owner)
        try await manageKeys(as: caller, isToken: false)
      }

      for step in 0..<30 {
        if step == 20 {
          model.edit(using: &random)
          try Data(model.file.encoded).write(to: URL(filePath: path), options: .atomic)
          ring.file.reload()
        }
        let way = try #require(Way.allCases.randomElement(using: &random))
        if way == .personalKey {
          for key in made { try await use(key) }
          continue
        }
        let candidates = way == .key ? Self.keyOwners : Self.people
        let given = try #require(candidates.randomElement(using: &random))
        let spelling = chance(3) ? given.uppercased() : given
        let claim = try #require(Self.claims.randomElement(using: &random))
        var claims: JSONValue = [
          "mail": .string(spelling), "sub": .string(spelling),
          "groups": .array(claim.map(JSONValue.string)),
        ]
        if way == .unverifiedToken { claims[chance(2) ? "email_verified" : "xms_edov"] = false }
        let credential =
          switch way {
          case .key: "key of \(given)"
          case .token, .unverifiedToken: try issuer.token(claims)
          case .partnersToken: try partner.token(claims)
          case .proxy, .personalKey: "placeholder"
          case .openFrontEnd: "key of chat"
          case .teamsFrontEnd: "key of bot"
          }
        let proxied =
          way == .proxy ? SignedInUser(name: spelling, teams: model.hasClaim ? claim : nil) : nil
        var caller: Caller?
        var status = 200
        do throws(APIError) {
          caller = try await users.caller(credentials: [credential], proxied: proxied) { _ in
            spelling
          }
        } catch {
          status = error.status
        }

        if way == .unverifiedToken || (way == .token && given.hasPrefix("partner:")) {
          #expect(status == 401, "\(given) by \(way)")
          continue
        }
        if way != .partnersToken, given.hasPrefix("partner:") {
          #expect(status == 403, "\(given) by \(way)")
          continue
        }
        let name = way == .partnersToken ? "partner:\(given)" : given
        let groups = claim.filter { model.hasClaim && (way != .partnersToken || $0 == "sales") }
        let isToken = [.token, .partnersToken].contains(way)
        let isAdmitted = !isToken || model.admits(name, groups: groups)
        let isKnown = isAdmitted || Self.keyOwners.contains(name) || model.latest[name] != nil
        if isToken || way == .proxy, isKnown { model.latest[name] = groups }
        let record = model.records[name]
        let team = model.team(of: name)
        let isOtherTeams = way == .teamsFrontEnd && team != teams.first
        let lacksTeam = !teams.isEmpty && team == nil
        let isRefused = !isAdmitted || record?.isBlocked == true || isOtherTeams || lacksTeam
        #expect(status == (isRefused ? 403 : 200), "\(name) by \(way)")
        guard let caller else { continue }
        expectLimits(of: caller, named: name)
        try await manageKeys(as: caller, isToken: isToken)
      }
    }
  }
}
