import Coordination
import Core
import NIOPosix
import PodContract
import ServiceKit
import Testing

@testable import HookSidecar
@testable import HookTestSupport
@testable import HookWebhook

@Suite struct SidecarOptionsTests {
  @Test func theDefaults() throws {
    let options = try LockSidecarOptions.read(["demo/a/b", "token"])
    let configuration = options.sidecar.configuration(environment: podEnvironment, now: 5)
    #expect(configuration.key == NamespacedKey(namespace: "demo", key: "a/b"))
    #expect(configuration.token == Token("token") && configuration.gracePeriod == .seconds(10))
    #expect(
      configuration.holder == Holder(pod: "app-0", podUID: "uid-0", node: "node-1", since: 5))
    let timing = options.timing
    #expect(timing.expiration == .seconds(60) && timing.fenceMargin == .seconds(3))
    #expect(!timing.compensatesForDrift)
    #expect(
      options.sidecar.probeAddress(for: .exactlyOne(variant: nil)) == .tcp(host: "", port: 65531))
  }

  @Test(arguments: [
    (["--expiration-seconds", "2"], 0), (["--expiration-seconds", "6"], 2),
    (["--fence-margin-seconds", "7"], 7), (["--fence-margin-seconds", "21"], 20),
    (["--fence-margin-seconds", "0"], 0),
  ])
  func theMarginIsAThirdOfTheExpirationAtMost(arguments: [String], margin: Int) throws {
    let options = try LockSidecarOptions.read(["demo/k", "token"] + arguments)
    #expect(options.timing.fenceMargin == .seconds(margin))
  }

  @Test(
    arguments: InvalidOption.batches([
      InvalidOption("expiration-seconds", "0", "1 to 31536000"),
      InvalidOption("expiration-seconds", "31536001", "1 to 31536000"),
      InvalidOption("fence-margin-seconds", "-1", "0 to 31536000"),
      InvalidOption("termination-grace-period-seconds", "x", "0 to 31536000"),
      InvalidOption("probe-address", "65531", "unix:@name"),
      InvalidOption("store-address", ":9444", "host:port"),
    ]))
  func aWrongOptionIsNamed(_ batch: [InvalidOption]) throws {
    let words = ["demo/k", "token"]
    InvalidOption.expect(try LockSidecarOptions.faults(words + batch.map(\.description)), batch)
    InvalidOption.expect(
      try LockSidecarOptions.faults(words, InvalidOption.variables(batch)), batch,
      areVariables: true)
  }

  @Test(arguments: ["demo", "/k", "demo/", "", "/"])
  func aKeyNeedsANamespace(key: String) throws {
    let faults = try SidecarOptions.faults([key, "token"])
    #expect(faults.map(\.option) == ["KEY"] && faults.first?.allowed == "<namespace>/<key>")
  }

  /// Whitespace would break the store's record format. The token is secret, so it is not echoed.
  @Test(arguments: ["", "to ken", "token\n"])
  func aTokenIsOneWord(token: String) throws {
    let faults = try SidecarOptions.faults(["demo/k", token])
    #expect(faults.map(\.option) == ["TOKEN"] && faults.first?.value == nil)
  }

  @Test(arguments: [[:], ["POD_UID": ""], ["POD_UID": "a b"]])
  func podUIDIsRequired(environment: [String: String]) throws {
    let usage = #expect(throws: UsageError.self) {
      try SidecarOptions.parse(["demo/k", "token"], environment: environment)
    }
    #expect(usage?.errors.map(\.variable) == ["POD_UID"])
  }

  @Test func allErrorsAreReportedTogether() throws {
    let faults = try LockSidecarOptions.faults(
      ["k", "", "--expiration-seconds", "0", "--lock-mode", "x"], ["POD_UID": ""])
    #expect(faults.count == 5)
  }

  @Test func leasesNeedTheStoreAPI() throws {
    let options = try LockSidecarOptions.read(["demo/k", "token", "--lock-mode", "kubernetes"])
    #expect(options.timing.compensatesForDrift)
    let usage = #expect(throws: UsageError.self) {
      try options.sidecar.remote.makeClient(
        on: MultiThreadedEventLoopGroup.singleton, time: SystemTime())
    }
    #expect(usage?.errors.map { $0.allowed.contains("--store-ca") } == [true])
  }
}
