import Coordination
import JSON
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport
@testable import HookWebhook
@testable import PodContract
@testable import StoreAccess

/// A sidecar's arguments mean the same to the webhook that writes them, to the webhook that reads
/// them back, and to the sidecar.
@Suite struct SidecarSettingsTests {
  private static let pieces = [
    "a", "team a/b~c", "$", "$$", "$(POD_NAME)", "-x", "--length", "=", "\u{301}", "$\u{301}", "é",
  ]

  private func randomSettings(isLock: Bool, seed: Int) -> SidecarSettings {
    var random = SeededRandom(seed: UInt64(seed))
    func text() -> String {
      (0..<Int.random(in: 1...4, using: &random)).map { _ in
        Self.pieces.randomElement(using: &random) ?? ""
      }.joined()
    }
    func number(_ range: ClosedRange<Int>) -> Int {
      [range.lowerBound, range.upperBound, .random(in: range, using: &random)]
        .randomElement(using: &random) ?? 0
    }
    let terms: SidecarSettings.Terms =
      isLock
      ? .lock(
        LockTerms(
          expirationSeconds: number(LockTerms.expirationRange)))
      : .permit(
        PermitTerms(
          length: number(PermitTerms.lengthRange), lockSeconds: number(PermitTerms.expirationRange),
          heartbeatIntervalSeconds: number(1...3600), staleThresholdSeconds: number(7201...86_400)))
    var settings = SidecarSettings(
      key: NamespacedKey(namespace: "demo", key: text()), token: .random(),
      terms: terms)
    settings.gracePeriodSeconds = number(SidecarSettings.gracePeriodRange)
    settings.probeAddress =
      number(0...1) == 0 ? .tcp(host: "", port: number(1...65535)) : .abstract(name: "s-\(text())")
    settings.sharedDirectory = "/a\(text())"
    settings.prerequisiteDirectories = (0..<number(0...2)).map { _ in "/b\(text())" }
    settings.issuer = number(0...1) == 0 ? nil : "i\(text())"
    settings.storeArguments = ["--lock-mode", "redlock", "--key-prefix=p\(text())"]
    return settings
  }

  /// Expects that a sidecar's own parser finds `settings` in the arguments that a kubelet passes.
  private func expectSidecarReads(_ settings: SidecarSettings) throws {
    let arguments = settings.containerArguments.dropFirst().map(\.unescapingDollars)
    let sidecar: SidecarOptions
    switch settings.terms {
    case .lock(let terms):
      let options = try LockSidecarOptions.read(arguments)
      sidecar = options.sidecar
      #expect(options.timing.expiration == .seconds(terms.expirationSeconds))
      #expect(options.store.sidecarAccess.arguments.last == settings.storeArguments.last)
    case .permit(let terms):
      let options = try PermitSidecarOptions.read(arguments)
      sidecar = options.sidecar
      #expect(
        options.settings
          == PermitSettings(
            length: terms.length, lockTTL: .seconds(terms.lockSeconds),
            heartbeatInterval: .seconds(terms.heartbeatIntervalSeconds)))
      #expect(options.permit.queue.staleAfter == .seconds(terms.staleThresholdSeconds))
    }
    let configuration = sidecar.configuration(environment: podEnvironment, now: 0)
    #expect(configuration.key == settings.key && configuration.token == settings.token)
    #expect(configuration.gracePeriod == .seconds(settings.gracePeriodSeconds))
    #expect(configuration.sharedDirectory == settings.sharedDirectory)
    #expect(configuration.prerequisiteDirectories == settings.prerequisiteDirectories)
    #expect(configuration.holder.issuer == settings.issuer)
    #expect(sidecar.probeAddress(for: .exactlyOne(variant: nil)) == settings.probeAddress)
  }

  @Test(arguments: [true, false])
  func argumentsReadBackAsTheSameSettings(isLock: Bool) throws {
    for round in 0..<500 {
      let settings = randomSettings(isLock: isLock, seed: round)
      #expect(SidecarSettings(containerArguments: settings.containerArguments) == settings)
      // ArgumentParser is slow in debug builds.
      if round < 20 { try expectSidecarReads(settings) }
    }
  }

  @Test(arguments: [
    [], ["sidecar", "a/b"], ["webhook", "a/b", "t"], ["sidecar", "b", "t"],
    ["sidecar", "a/$(OTHER)", "t"], ["sidecar", "a/b", "t", "--length"],
    ["sidecar", "a/b", "t", "--length", "99999999999999999999"],
    ["sidecar", "a/b", "t", "--probe-address", ":65536"],
  ])
  func malformedArgumentsAreNoSettings(arguments: [String]) {
    #expect(SidecarSettings(containerArguments: arguments) == nil)
  }

  @Test func whateverIsReadCanBeWrittenAndReadAgain() {
    let words = SidecarFlag.allCases.map(\.rawValue) + Self.pieces + ["", "-1", ":1", "\(Int.max)"]
    var random = SeededRandom(seed: 1)
    for _ in 0..<2000 {
      let rest = (0..<Int.random(in: 0...6, using: &random)).compactMap { _ in
        words.randomElement(using: &random)
      }
      guard let read = SidecarSettings(containerArguments: ["sidecar", "a/b", "t"] + rest)
      else { continue }
      #expect(SidecarSettings(containerArguments: read.containerArguments) != nil, "\(rest)")
    }
  }

  @Test func aPrerequisiteIsAddedOnceAndOtherWordsStay() {
    let original = ["sidecar", "a/b", "t", "--log-level", "$(LEVEL)"]
    var arguments = original
    for _ in 0..<2 { SidecarSettings.setPrerequisite("/p", isRequired: true, in: &arguments) }
    #expect(arguments == original + ["--prerequisite-directory", "/p"])
    SidecarSettings.setPrerequisite("/p", isRequired: false, in: &arguments)
    #expect(arguments == original)
  }

  private func settings(of sidecar: JSONValue) throws -> SidecarSettings {
    let arguments = (sidecar["args"]?.array ?? []).compactMap(\.string)
    return try #require(SidecarSettings(containerArguments: arguments))
  }

  @Test(arguments: [("k$$(NAME", true), ("team a/b~c", false)])
  func aLocksSidecarGetsThePodsAndTheWebhooksSettings(key: String, isHostNetwork: Bool) async throws
  {
    let webhook = try LockWebhookCommand.read(["--redis-addresses", "a:1,b:2"])
    let pod = Pods.pod(
      key: key, expiration: "90",
      spec: ["hostNetwork": .bool(isHostNetwork), "terminationGracePeriodSeconds": 77],
      variant: "blue")
    let admitted = try await AdmissionFixture(
      webhook.template, variant: "blue"
    ).admit(pod)
    let settings = try settings(of: admitted.sidecar)
    #expect(settings.key == NamespacedKey(namespace: "demo", key: key))
    #expect(settings.token == admitted.token && settings.gracePeriodSeconds == 77)
    #expect(settings.terms == .lock(LockTerms(expirationSeconds: 90)))
    let socket = "exactly-one-pod-sidecar-blue-\(admitted.token.publicID)"
    #expect(
      settings.probeAddress
        == (isHostNetwork ? .abstract(name: socket) : .tcp(host: "", port: 65531)))
    #expect(settings.storeArguments == ["--lock-mode", "redlock", "--redis-addresses", "a:1,b:2"])
    try expectSidecarReads(settings)
  }

  @Test func aPermitsSidecarGetsThePodsAndTheWebhooksSettings() async throws {
    let webhook = try PermitWebhookCommand.read([
      "--heartbeat-interval-seconds", "7", "--stale-threshold-seconds", "50",
      "--sidecar-secret", "store",
    ])
    let admitted = try await PermitAdmissionFixture(
      webhook.template, heartbeatInterval: webhook.permit.heartbeatInterval,
      staleAfter: webhook.permit.queue.staleAfter
    ).admit(Pods.permitPod(length: "12", expiration: "90"))
    let settings = try settings(of: admitted.sidecar)
    #expect(
      settings.terms
        == .permit(
          PermitTerms(
            length: 12, lockSeconds: 90, heartbeatIntervalSeconds: 7, staleThresholdSeconds: 50)))
    #expect(settings.probeAddress == .tcp(host: "", port: 65530))
    #expect(settings.sharedDirectory == "/.hippocampus/at-least-semaphore-pod-sidecar")
    #expect(admitted.pod.command()?.first == settings.sharedDirectory + "/pod-supervisor")
    let directory = "/var/run/secrets/hippocampus"
    #expect(settings.storeArguments.suffix(2) == ["--redis-credentials-directory", directory])
    #expect(admitted.sidecar["volumeMounts"]?[0]?["mountPath"] == .string(directory))
    #expect(
      admitted.pod["spec"]?["volumes"]?[0]
        == ["name": "at-least-semaphore-pod-sidecar-secret", "secret": ["secretName": "store"]])
  }
}
