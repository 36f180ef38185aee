import Core
import PodContract
import TestSupport
import Testing

@testable import Kubernetes
@testable import StoreAPI

@Suite(.timeLimit(.minutes(2))) struct PodAuthenticatorTests {
  /// The API server. Tokens that start with `good` are valid, and `…@NAME` is signed for a
  /// namespace.
  private struct Reviewer: Sendable {
    var reviews = 0
    var isDown = false
    var isBlocked = false
    var isRevoked = false
    var announced: [String] = []
  }

  private let time = ManualTime()
  private let reviewer = Observed(Reviewer())
  private let authenticator: PodAuthenticator

  init() {
    let limits = PodAuthenticator.Limits(
      entries: 4, reviews: 3, reviewsPerAddress: 2, rejectionDelay: .zero, staleWait: .seconds(100))
    authenticator = PodAuthenticator(limits: limits, time: time, namespace: Self.namespace) {
      [reviewer] token in
      reviewer.update { $0.reviews += 1 }
      let state = try await reviewer.first { $0.isBlocked ? nil : $0 }
      if state.isDown { throw KubernetesError(.unreachable, "down") }
      guard token.hasPrefix("good"), !state.isRevoked else { return nil }
      let namespace = Self.namespace(of: token) ?? "demo"
      return AdmittedPod(
        ObjectReference(namespace: namespace, name: "app-0", uid: "uid-0"),
        key: NamespacedKey(namespace: namespace, key: "k"))
    }
  }

  @Sendable private static func namespace(of token: String) -> String? {
    token.split(separator: "@").dropFirst().first.map(String.init)
  }

  private func refusal(
    _ token: String, from address: String = "a", timeout: Duration = .seconds(100)
  ) async -> StoreAPIError.Kind? {
    do throws(StoreAPIError) {
      _ = try await authenticator.authenticate(token, from: address, deadline: time.now + timeout) {
        namespace in reviewer.update { $0.announced.append(namespace) }
      }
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

  @Test func aNamespaceWithManyTokensEvictsOnlyItsOwn() async {
    #expect(await refusal("good@quiet") == nil)
    for index in 0..<20 {
      time.advance(by: .seconds(1))
      #expect(await refusal("good-\(index)@loud") == nil)
    }
    reviewer.update { $0.isDown = true }
    #expect(await refusal("good@quiet") == nil)
    #expect(await refusal("good-0@loud") == .unavailable)
  }

  @Test func eachNamespaceGetsAReviewWhileOthersAtItsAddressUseAllSlots() async throws {
    reviewer.update { $0.isBlocked = true }
    async let forged = refusal("bad-1")
    async let alsoForged = refusal("bad-2")
    async let first = refusal("good-1@loud")
    async let second = refusal("good-2@loud")
    async let third = refusal("good-3@loud")
    _ = try await reviewer.first { $0.reviews == 5 ? true : nil }
    async let oneTooMany = refusal("good-4@loud", timeout: .milliseconds(10))
    await time.settle(6)
    async let quiet = refusal("good@quiet")
    _ = try await reviewer.first { $0.reviews == 6 ? true : nil }
    time.advance(by: .milliseconds(100))
    #expect(await oneTooMany == .unavailable)
    reviewer.update { $0.isBlocked = false }
    #expect(await [forged, alsoForged] == [.unauthenticated, .unauthenticated])
    #expect(await [first, second, third, quiet] == [nil, nil, nil, nil])
  }

  @Test func theNamespaceOfASignedTokenIsKnownBeforeItsReviewEnds() async throws {
    reviewer.update { $0.isBlocked = true }
    async let forged = refusal("bad")
    async let signed = refusal("good@quiet")
    #expect(try await reviewer.first { $0.reviews == 2 ? $0.announced : nil } == ["quiet"])
    reviewer.update { $0.isBlocked = false }
    #expect(await [forged, signed] == [.unauthenticated, nil])
  }

  @Test func sharesAndLimitsReviews() async throws {
    reviewer.update { $0.isBlocked = true }
    async let first = refusal("good")
    async let same = refusal("good")
    async let second = refusal("bad")
    _ = try await reviewer.first { $0.reviews == 2 ? true : nil }
    // Each request waits on the clock, for its review or for a slot.
    async let sameAddress = refusal("bad-2", timeout: .milliseconds(10))
    await time.settle(4)
    async let otherAddress = refusal("good-2", from: "b")
    _ = try await reviewer.first { $0.reviews == 3 ? true : nil }
    async let oneTooMany = refusal("good-3", from: "c", timeout: .milliseconds(10))
    await time.settle(6)
    time.advance(by: .milliseconds(100))
    #expect(await [sameAddress, oneTooMany] == [.unavailable, .unavailable])
    reviewer.update { $0.isBlocked = false }
    #expect(await [first, same, second, otherAddress] == [nil, nil, .unauthenticated, nil])
    #expect(reviewer.current.reviews == 3)
  }
}
