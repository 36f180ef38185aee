import ServiceKit
import Testing

@testable import Providers

@Suite struct LoadBalancerTests {
  private func providers(_ weights: Double?...) -> [ProviderConfiguration] {
    zip(["a", "b", "c", "d"], weights).map {
      ProviderConfiguration(name: $0, baseURL: "http://\($0)", weight: $1)
    }
  }

  private func routes(
    _ providers: [ProviderConfiguration], model: String = "m", seed: UInt64? = nil
  ) -> [LoadBalancer.Route] {
    LoadBalancer.routes(among: providers, model: model, seed: seed)
  }

  private func firstChoices(_ providers: [ProviderConfiguration]) -> [LoadBalancer.Route] {
    (0..<4000).map { routes(providers, seed: $0)[0] }
  }

  @Test func keepsTheOrderWithoutWeightsOrSeed() {
    #expect(firstChoices(providers(nil, nil, nil)).allSatisfy { $0.index == 0 })
    #expect(routes(providers(1, 100, 5)).map(\.index) == [0, 1, 2])
  }

  @Test func sharesFollowTheWeights() {
    let choices = firstChoices(providers(0, 2.5, nil, 0.5))
    for (index, share) in [0, 2500, 1000, 500].enumerated() {
      #expect(abs(choices.count { $0.index == index } - share) <= share / 10)
    }
    #expect(routes(providers(0, 0, 1), seed: 7).map(\.index) == [2, 0, 1])
  }

  @Test func keysDivideTheShareOfTheirProvider() {
    var both = providers(1, 1)
    both[0].keys = [("x", 3.0), ("y", 1)].map { .init(secret: Secret($0), source: $0, weight: $1) }
    let keys = firstChoices(both).map { $0.quota.key?.reveal }
    for (key, share) in [("x", 1500), ("y", 500), (nil, 2000)] {
      #expect(abs(keys.count { $0 == key } - share) <= share / 10)
    }
  }

  @Test func aNewProviderMovesConversationsOnlyToItself() {
    let moves = zip(firstChoices(providers(1, 2)), firstChoices(providers(1, 2, 1)))
    #expect(moves.allSatisfy { $0.index == $1.index || $1.index == 2 })
  }

  /// Replicas of different versions must agree during a rollout.
  @Test func theHashNeverChanges() {
    var hash = StableHash()
    hash.add("foobar")
    #expect(hash.value == 0x404D_A9E3_B740_78C2)
  }

  @Test(arguments: [(nil, 10), (3, 3), (86_400, 300)] as [(Int?, Int)])
  func aCooldownIsBoundedAndAppliesToOneModel(_ retryAfter: Int?, _ seconds: Int) {
    var balancer = LoadBalancer()
    let all = routes(providers(nil, nil))
    balancer.coolDown(all[0].quota, retryAfter: retryAfter.map { .seconds($0) }, at: .zero)
    #expect(balancer.applyingCooldowns(to: all, at: .seconds(seconds - 1)).map(\.index) == [1, 0])
    #expect(balancer.applyingCooldowns(to: all, at: .seconds(seconds)).map(\.index) == [0, 1])
    let other = routes(providers(nil, nil), model: "other")
    #expect(balancer.applyingCooldowns(to: other, at: .zero).map(\.index) == [0, 1])
  }

  @Test func theRouteThatRecoversFirstIsTheLastResort() {
    var balancer = LoadBalancer()
    let all = routes(providers(nil, nil))
    let started = [(0, 60), (0, 1), (1, 0), (1, 30)].map {
      balancer.coolDown(all[$0].quota, retryAfter: .seconds($1), at: .zero)
    }
    #expect(started == [true, false, false, true])
    #expect(balancer.applyingCooldowns(to: all, at: .seconds(5)).map(\.index) == [1, 0])
    balancer.endCooldown(all[0].quota)
    #expect(balancer.applyingCooldowns(to: all, at: .zero).map(\.isCoolingDown) == [false, true])
  }

  @Test func theNumberOfCooldownsIsLimited() {
    var balancer = LoadBalancer()
    let all = (0...LoadBalancer.maximumCooldowns).flatMap { routes(providers(1), model: "\($0)") }
    for route in all { balancer.coolDown(route.quota, retryAfter: nil, at: .zero) }
    #expect(balancer.applyingCooldowns(to: all, at: .zero).count { !$0.isCoolingDown } == 1)
  }
}
