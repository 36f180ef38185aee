import LLMProtocols
import NIOHTTP1
import TestSupport
import Testing

@testable import Providers

@Suite struct ProviderHealthTests {
  private let clock = ManualTime(.seconds(1000), unixSeconds: 0)
  private let health: ProviderHealth

  init() { health = ProviderHealth(time: clock) }

  private func quota(_ model: String = "m") -> LoadBalancer.Quota {
    .init(baseURL: "", key: nil, model: model)
  }

  private func call(_ user: String) -> ProviderCall {
    var call = ProviderCall(method: .POST, path: "responses")
    call.account = user
    return call
  }

  private func usersWhoAvoid(_ model: String = "m") -> [String] {
    ["ada", "bob"].filter { health.avoids(quota(model), for: call($0)) }
  }

  @Test func oneUsersFailuresCountForOthersOnlyAfterAProbe() throws {
    for _ in 0..<3 {
      #expect(usersWhoAvoid() == [])
      health.record(.fault, quota(), of: call("ada"))
    }
    #expect(usersWhoAvoid() == ["ada"])
    clock.advance(by: .seconds(1))
    #expect(
      health.recordFailure(of: try #require(health.takeDueProbes().first), isUnresponsive: false))
    #expect(usersWhoAvoid() == ["ada", "bob"])
    #expect(usersWhoAvoid("other") == [])
    #expect(health.recordSuccess(quota(), .chat))
    #expect(usersWhoAvoid() == [])
  }

  @Test func failuresOfSeveralUsersCountForAll() {
    for user in ["x", "y", "x"] { health.record(.noResponse, quota(), of: call(user)) }
    #expect(usersWhoAvoid() == ["ada", "bob"])
  }

  @Test func aRouteThatOnlyPassesProbesIsHeldBackForLongerEachTime() throws {
    for seconds in [1, 60, 600, 600] {
      health.record(seconds == 1 ? .timeout : .noResponse, quota(), of: call("ada"))
      clock.advance(by: .seconds(seconds - 1))
      #expect(health.takeDueProbes().isEmpty)
      #expect(usersWhoAvoid() == ["ada"])
      clock.advance(by: .seconds(1))
      _ = health.recordSuccess(of: try #require(health.takeDueProbes().first))
      #expect(usersWhoAvoid() == [])
    }
  }

  @Test func madeUpModelsNeitherDisplaceAnOutageNorGetProbes() {
    for user in ["x", "y"] { health.record(.timeout, quota(), of: call(user)) }
    clock.advance(by: .seconds(1))
    for number in 0..<300 {
      health.recordStart(quota("\(number)"), of: call("eve"))
      health.record(.fault, quota("\(number)"), of: call("eve"))
    }
    clock.advance(by: .seconds(60))
    #expect(usersWhoAvoid() == ["ada", "bob"])
    #expect(health.takeDueProbes().map(\.quota.model) == ["m"])
  }

  @Test func onlySilenceSpreadsToOtherModels() {
    for model in ["a", "b", "c"] { health.record(.fault, quota(model), of: call("ada")) }
    #expect(usersWhoAvoid() == [])
    for model in ["d", "e", "f"] { health.record(.noResponse, quota(model), of: call("ada")) }
    #expect(usersWhoAvoid() == ["ada"])
  }

  @Test func aLongWaitIsProbedBeforeItTimesOut() throws {
    health.recordStart(quota(), of: call("ada"))
    clock.advance(by: .seconds(29))
    #expect(health.takeDueProbes().isEmpty)
    clock.advance(by: .seconds(1))
    let probe = try #require(health.takeDueProbes().first)
    #expect(usersWhoAvoid() == [])
    #expect(health.recordFailure(of: probe, isUnresponsive: true))
    #expect(usersWhoAvoid() == ["ada", "bob"])
  }

  @Test func probesBackOffAndPauseWhileNobodyWantsTheModel() {
    health.record(.timeout, quota(), of: call("ada"))
    let seconds = (1...2000).filter { _ in
      clock.advance(by: .seconds(1))
      return !health.takeDueProbes().isEmpty
    }
    #expect(seconds.prefix(6) == [1, 6, 16, 36, 66, 96])
    #expect(seconds.last == 876)
    #expect(usersWhoAvoid() == ["ada"])
    #expect(health.takeDueProbes().count == 1)
  }
}
