import Core
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookAdmission
@testable import PodInjection

/// What the fixtures of the two webhooks have in common.
///
/// The hooks differ only in their `ClaimProvider` and their names. What does not depend on those,
/// such as the wait policy and the recognition of copied Pods, is tested with locks.
protocol WebhookFixture {
  var hook: PodAdmission { get }
  var identity: HookIdentity { get }
  var time: ManualTime { get }
}

extension WebhookFixture {
  func review(_ review: JSONValue) async throws -> PodAdmission.Verdict {
    await hook.review(try Reviews.request(review), deadline: time.now + .seconds(9))
  }

  func create(
    _ pod: JSONValue, _ fields: [String: JSONValue] = [:]
  ) async throws -> PodAdmission.Verdict {
    try await review(Reviews.creation(of: pod, fields))
  }

  /// Creates a Pod and expects it to be admitted.
  func admit(_ pod: JSONValue, _ fields: [String: JSONValue] = [:]) async throws -> Admitted {
    let verdict = try await create(pod, fields)
    #expect(verdict.response.denial == nil)
    return try Admitted(verdict, pod, identity)
  }

  /// Expects a 403 whose message starts with `message`, without a patch or a claim.
  func expectDenial(
    of pod: JSONValue, _ message: String, _ outcome: AdmissionOutcome,
    _ fields: [String: JSONValue] = [:]
  ) async throws {
    let verdict = try await create(pod, fields)
    #expect(verdict.response.denial?.code == 403)
    #expect(verdict.response.denial?.message.hasPrefix(message) == true)
    #expect(verdict.response.patch == nil)
    #expect(verdict.outcome == outcome)
    #expect(verdict.claim == nil)
  }

  /// Reviews a Pod that turns out to be unreadable only when it is patched, after its claim.
  func createUnreadable(_ pod: JSONValue) async throws -> PodAdmission.Verdict {
    let twice = #""terminationGracePeriodSeconds":1,"terminationGracePeriodSeconds":2,"#
    let text = String(decoding: Reviews.creation(of: pod).encoded, as: UTF8.self)
      .replacing(#""spec":{"#, with: #""spec":{"# + twice)
    return await hook.review(try .init(parsing: Array(text.utf8)), deadline: time.now + .seconds(9))
  }
}
