import PodContract
import PodInjection
import Redis
import ServiceKit
import Testing

@testable import HookSidecar
@testable import HookTestSupport
@testable import HookWebhook
@testable import StoreAccess

@Suite struct PermitOptionsTests {
  @Test func theWebhooksDefaults() throws {
    let read = try PermitWebhookCommand.read([])
    #expect(read.webhook.claimTTL == .seconds(120) && read.webhook.port == 9443)
    #expect(
      read.permit.heartbeatInterval == .seconds(30) && read.permit.queue.staleAfter == .seconds(120)
    )
    #expect(read.template.probePort == 65530)
    #expect(read.permit.queue.locks.mode == .redlock)
    #expect(read.permit.queue.address.host == "127.0.0.1" && read.permit.queue.address.port == 6379)
    #expect(
      read.template.storeArguments
        == [
          "--lock-mode", "redlock", "--redis-addresses", "127.0.0.1:6379",
          "--queue-redis-address", "127.0.0.1:6379",
        ])
    #expect(read.permit.queue.sidecarAccess.ports.sorted() == [6379])
  }

  @Test func theSidecarsDefaults() throws {
    let read = try PermitSidecarOptions.read(["demo/a/b", "token"])
    #expect(
      read.settings
        == PermitSettings(
          length: 1, lockTTL: .seconds(60), heartbeatInterval: .seconds(30)))
    #expect(read.permit.queue.staleAfter == .seconds(120))
    #expect(
      read.sidecar.probeAddress(for: .atLeastSemaphore(variant: nil)) == .tcp(host: "", port: 65530)
    )
  }

  static let wrongForBoth = [
    InvalidOption("heartbeat-interval-seconds", "0", "1 to 3600"),
    InvalidOption("heartbeat-interval-seconds", "30s", "a whole number"),
    InvalidOption("stale-threshold-seconds", "0", "1 to 86400"),
    InvalidOption("stale-threshold-seconds", "86401", "1 to 86400"),
    InvalidOption("stale-threshold-seconds", "60", "more than twice --heartbeat-interval-seconds"),
    InvalidOption("queue-redis-address", "a:1,b:1", "one server"),
    InvalidOption("queue-redis-address", "a:1,a:1", "different servers"),
    InvalidOption("queue-redis-address", "a:0", "host:port"),
    InvalidOption("queue-redis-address", "http:1:2", "host:port"),
    InvalidOption("lock-mode", "zookeeper", "redlock"),
  ]

  @Test(arguments: InvalidOption.batches(wrongForBoth))
  func invalidFlagsAndVariablesAreNamed(_ batch: [InvalidOption]) throws {
    let flags = batch.map(\.description)
    InvalidOption.expect(try PermitWebhookCommand.faults(flags), batch)
    InvalidOption.expect(try PermitSidecarOptions.faults(["demo/k", "t"] + flags), batch)
    let variables = InvalidOption.variables(batch)
    InvalidOption.expect(
      try PermitWebhookCommand.faults([], variables), batch, areVariables: true)
    InvalidOption.expect(
      try PermitSidecarOptions.faults(["demo/k", "t"], variables), batch, areVariables: true)
  }

  @Test(
    arguments: InvalidOption.batches([
      InvalidOption("length", "0", "1 to 100000"), InvalidOption("length", "100001", "1 to 100000"),
      InvalidOption("lock-seconds", "0", "1 to 3600"),
      InvalidOption("lock-seconds", "3601", "1 to 3600"),
    ]))
  func sidecarOnlyOptionsAreValidated(_ batch: [InvalidOption]) throws {
    let flags = batch.map(\.description)
    InvalidOption.expect(try PermitSidecarOptions.faults(["demo/k", "t"] + flags), batch)
  }

  @Test(arguments: [("30", "61", true), ("30", "60", false), ("1", "3", true), ("1", "2", false)])
  func thresholdAllowsOneLostHeartbeat(interval: String, stale: String, isRight: Bool) throws {
    let arguments = [
      "--heartbeat-interval-seconds", interval, "--stale-threshold-seconds", stale,
    ]
    for faults in [
      try PermitWebhookCommand.faults(arguments),
      try PermitSidecarOptions.faults(["demo/k", "t"] + arguments),
    ] {
      #expect(faults.isEmpty == isRight)
      guard let fault = faults.first else { continue }
      #expect(
        fault.description
          == "--stale-threshold-seconds: invalid value '\(stale)'; allowed: more than twice "
          + "--heartbeat-interval-seconds, which is \(interval)")
    }
  }

  /// The default threshold counts as if it had been written.
  @Test func aLongIntervalNeedsALongerThreshold() throws {
    let faults = try PermitWebhookCommand.faults(["--heartbeat-interval-seconds", "60"])
    #expect(faults.map(\.option) == ["--stale-threshold-seconds"])
    #expect(faults.first?.value == "120")
  }

  /// Only a process that sends heartbeats has to allow for their interval.
  @Test func commandsAcceptAnyThreshold() throws {
    #expect(try QueueOptions.read(["--stale-threshold-seconds", "7"]).staleAfter == .seconds(7))
  }
}
