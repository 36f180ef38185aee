import Coordination
import Core
import JSON
import JSONPatchSupport
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

/// The lock webhook without HTTP, with an in-memory store and a manual clock.
struct AdmissionFixture: WebhookFixture {
  let time = ManualTime(unixSeconds: Example.today)
  let store: ScriptedStore
  var hook: PodAdmission
  let identity: HookIdentity

  static let template = SidecarTemplate(image: "hook:1", probePort: 65531)

  /// - Parameters:
  ///   - images: The registry; `nil` turns look-ups off.
  ///   - identity: Replaces the lock hook's identity and `variant`.
  ///   - change: Changes `template`.
  init(
    _ template: SidecarTemplate = Self.template, images: StubImages? = nil, variant: String? = nil,
    identity: HookIdentity? = nil, traits: StoreTraits = .external, maximumTolerance: Int = 0,
    change: (inout SidecarTemplate) -> Void = { _ in }
  ) {
    var template = template
    change(&template)
    self.identity = identity ?? .exactlyOne(variant: variant)
    store = ScriptedStore(time: time, traits: traits)
    let claims = ClaimProvider(
      Hook(locks: store, maximumTolerance: maximumTolerance, time: time), time: time)
    hook = PodAdmission(
      identity: self.identity, template: template, claims: claims, images: images,
      canLabelHolders: true, time: time)
  }

  /// Expects that the Pod, and a template of it, are refused without a call to the store.
  func expectRefusal(
    of pod: JSONValue, _ outcome: AdmissionOutcome, mentioning parts: String...,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    let verdict = try await create(pod)
    let message = try #require(verdict.response.denial?.message, sourceLocation: sourceLocation)
    #expect(verdict.outcome == outcome && store.calls == [], sourceLocation: sourceLocation)
    for part in parts { #expect(message.contains(part), sourceLocation: sourceLocation) }
    let predicted = try await warnings(forTemplate: pod)
    #expect(predicted.count == message.split(separator: "\n").count, sourceLocation: sourceLocation)
    #expect(
      predicted.joined(separator: "\n").hasSuffix(" refuse the Pods: \(message)"),
      sourceLocation: sourceLocation)
  }

  func warnings(forTemplate pod: JSONValue) async throws -> [String] {
    await hook.preview(
      try JSONDocument(parsing: pod.encoded).root, namespace: "demo",
      deadline: time.now + .seconds(9)
    ).warnings
  }

  /// Makes another Pod hold the lock.
  @discardableResult
  func occupy(
    _ key: NamespacedKey = Example.key, owner: String? = nil, ttl: Duration = .seconds(45)
  ) async throws -> Token {
    let holder = Holder(
      pod: "other-1", podUID: "other-uid", node: "node-7", owner: owner, since: Example.today - 90)
    let result = try await store.memory.acquire(key, as: holder, ttl: ttl, deadline: .zero)
    guard case .granted(let grant) = result else { throw UnexpectedStoreResult() }
    return grant.token
  }
}

extension ClaimProvider {
  /// Creates a provider whose claims last two minutes.
  init(_ hook: Hook, time: any TimeSource) {
    self.init(hook: hook, claimTTL: .seconds(120), time: time)
  }
}

/// A Pod with the webhook's patch applied.
struct Admitted {
  let verdict: PodAdmission.Verdict
  let pod: JSONValue
  let sidecar: JSONValue
  let token: Token

  init(_ verdict: PodAdmission.Verdict, _ before: JSONValue, _ identity: HookIdentity) throws {
    self.verdict = verdict
    pod =
      if let patch = verdict.response.patch {
        try JSONPatch.apply(JSONValue(parsing: patch), to: before)
      } else {
        before
      }
    sidecar = try #require(pod.container(identity.containerName))
    token = Token(try #require(sidecar["args"]?[2]?.string))
  }
}
