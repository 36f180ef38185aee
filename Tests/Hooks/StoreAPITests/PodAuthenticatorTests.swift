import Core
import PodContract
import TestSupport
import Testing

@testable import Kubernetes
@testable import StoreAPI

@Suite(.timeLimit(.minutes(2))) struct PodAuthenticatorTests {
  /// The API server. Tokens that start with `good` are valid.
  private struct Reviewer: Sendable {
    var reviews = 0
    var isDown = false
    var isBlocked = false
    var isRevoked = false
  }

  private static let pod = AdmittedPod(
    PodReference(namespace: "demo", name: "app-0", uid: "uid-0"),
    key: NamespacedKey(namespace: "demo", key: "k"))
  private let time = ManualTime()
  private let reviewer = Observed(Reviewer())
  private let authenticator: PodAuthenticator

  init() {
    let limits = PodAuthenticator.Limits(
      entries: 4, reviews: 3, reviewsPerAddress: 2, rejectionDelay: .zero, staleWait: .seconds(100))
    authenticator = PodAuthenticator(limits: limits, time: time) { [reviewer] token in
      reviewer.update { $0.reviews += 1 }
      let state = try await reviewer.first { $0.isBlocked ? nil : $0 }
      if state.isDown { throw KubernetesError(.unreachable, "down") }
      return token.hasPrefix("good") && !state.isRevoked ? Self.pod : nil
    }
  }

  private func refusal(
    _ token: String, from address: String = "a", timeout: Duration = .seconds(100)
  ) async -> StoreAPIError.Kind? {
    do throws(StoreAPIError) {
      _ = try await authenticator.authenticate(token, from: address, deadline: time.now + timeout)
      return nil
    } catch {
      return error.kind
    }
  }

  @Test func cachesVerdicts() async {
    for _ in 0..<2 {
      #expect(await refusal("good") == nil)
      #expect(await refusal("bad") == .unauthenticated)
    }
    #expect(await refusal("") == .unauthenticated)
    #expect(reviewer.current.reviews == 2)
    reviewer.update { $0.isRevoked = true }
    time.advance(by: .seconds(200))
    #expect(await refusal("good") == nil)
    time.advance(by: .seconds(3600))
    #expect(await refusal("good") == .unauthenticated)
  }

  @Test func revokesAKnownTokenOnlyIfItsRejectionPersists() async {
    #expect(await refusal("good") == nil)
    for persists in [false, true] {
      time.advance(by: .seconds(600))
      reviewer.update { $0.isRevoked = true }
      let before = reviewer.current.reviews
      #expect(await refusal("good") == nil && reviewer.current.reviews == before + 1)
      reviewer.update { $0.isRevoked = persists }
      time.advance(by: .seconds(30))
      #expect(await refusal("good") == (persists ? .unauthenticated : nil))
    }
  }

  @Test func acceptsAKnownTokenDuringAnOutage() async {
    #expect(await refusal("good") == nil)
    reviewer.update { $0.isDown = true }
    time.advance(by: .seconds(3599))
    #expect(await refusal("good") == nil)
    #expect(await refusal("good-unknown") == .unavailable)
    time.advance(by: .seconds(1))
    #expect(await refusal("good") == .unavailable)
  }

  @Test func invalidTokensDoNotEvictValidOnes() async {
    #expect(await refusal("good") == nil)
    for index in 0..<20 { #expect(await refusal("bad-\(index)") == .unauthenticated) }
    reviewer.update { $0.isDown = true }
    #expect(await refusal("good") == nil)
  }

  @Test func sharesAndLimitsReviews() async throws {
    reviewer.update { $0.isBlocked = true }
    async let first = refusal("good")
    async let same = refusal("good")
    async let second = refusal("bad")
    _ = try await reviewer.first { $0.reviews == 2 ? true : nil }
    async let sameAddress = refusal("bad-2", timeout: .milliseconds(10))
    await time.settle()
    async let otherAddress = refusal("good-2", from: "b")
    _ = try await reviewer.first { $0.reviews == 3 ? true : nil }
    async let oneTooMany = refusal("good-3", from: "c", timeout: .milliseconds(10))
    await time.settle(2)
    time.advance(by: .milliseconds(100))
    #expect(await [sameAddress, oneTooMany] == [.unavailable, .unavailable])
    reviewer.update { $0.isBlocked = false }
    #expect(await [first, same, second, otherAddress] == [nil, nil, .unauthenticated, nil])
    #expect(reviewer.current.reviews == 3)
  }
}
