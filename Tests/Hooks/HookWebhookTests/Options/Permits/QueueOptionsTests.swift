import Logging
import PodInjection
import Redis
import ServiceKit
import Testing

@testable import HookSidecar
@testable import HookTestSupport
@testable import HookWebhook
@testable import StoreAccess

@Suite struct QueueOptionsTests {
  /// The sidecar's arguments must select the same stores.
  @Test(arguments: [
    ["--queue-redis-address", "q:7000"], ["--queue-redis-address", "rediss://q/3"],
    ["--queue-redis-address", "[::1]:5", "--redis-addresses", "a,b:1,c"],
    ["--key-prefix", "team:"], ["--redis-timeout", "1500ms"],
    ["--lock-mode", "memory"], ["--lock-mode", "kubernetes"],
    ["--lock-mode=etcd", "--queue-redis-address=q:1", "--etcd-addresses=https://e:1,https://f:2"],
    ["--lock-mode=etcd", "--queue-redis-address=q:1", "--etcd-timeout=2s", "--redis-timeout=3s"],
    ["--lock-mode=etcd", "--queue-redis-address=rediss://q/3", "--key-prefix=team:"],
  ])
  func theSidecarsArgumentsReadBackAsTheSameStores(arguments: [String]) throws {
    let webhook = try QueueOptions.read(arguments)
    let sidecar = try QueueOptions.read(webhook.sidecarAccess.arguments)
    #expect(sidecar.locks.mode == webhook.locks.mode)
    #expect(sidecar.locks.keyPrefix == webhook.locks.keyPrefix)
    #expect(sidecar.address == webhook.address)
    #expect(sidecar.locks.redis.addresses == webhook.locks.redis.addresses)
    #expect(sidecar.locks.redis.timeout == webhook.locks.redis.timeout)
    #expect(sidecar.locks.etcd.addresses == webhook.locks.etcd.addresses)
    #expect(sidecar.locks.etcd.timeout == webhook.locks.etcd.timeout)
  }

  @Test(arguments: [("redlock", true), ("etcd", true), ("kubernetes", false), ("memory", false)])
  func theLockModeDecidesWhereTheQueueIs(lockMode: String, usesRedis: Bool) throws {
    let read = try QueueOptions.read(["--lock-mode", lockMode], ["QUEUE_REDIS_ADDRESS": "q:1"])
    #expect(read.usesRedis == usesRedis)
    #expect(read.sidecarAccess.arguments.contains("--queue-redis-address") == usesRedis)
  }

  @Test func etcdNeedsTheAddressOfTheQueue() throws {
    let faults = try QueueOptions.faults(["--lock-mode", "etcd"])
    #expect(faults.map(\.option) == ["--queue-redis-address"])
    #expect(faults.first?.description.contains("--lock-mode etcd stores only locks") == true)
  }

  @Test(arguments: [
    "redis://user:hunter2@q:1", "rediss://:hunter2@q", "user:hunter2@q:1", "redis://:hun,ter2@q",
    "redis://:hunter2",
  ])
  func credentialsInTheAddressAreRefusedAndNotRepeated(address: String) throws {
    for faults in [
      try QueueOptions.faults(["--queue-redis-address", address]),
      try QueueOptions.faults([], ["QUEUE_REDIS_ADDRESS": address]),
    ] {
      #expect(faults.count == 1 && faults.first?.option == "--queue-redis-address")
      for fault in faults {
        #expect(!fault.description.contains("hunter2") && !fault.description.contains("ter2"))
      }
    }
  }

  @Test func theFlagWinsOverTheVariable() throws {
    let variables = [
      "QUEUE_REDIS_ADDRESS": "env:1", "LOCK_MODE": "etcd", "STALE_THRESHOLD_SECONDS": "300",
      "HEARTBEAT_INTERVAL_SECONDS": "100",
    ]
    let read = try PermitOptions.read(["--lock-mode", "redlock"], variables)
    #expect(read.queue.locks.mode == .redlock && read.queue.address.host == "env")
    #expect(read.queue.staleAfter == .seconds(300) && read.heartbeatInterval == .seconds(100))
    let sidecar = try PermitSidecarOptions.read(
      ["demo/k", "t", "--queue-redis-address", "flag:2"],
      variables)
    #expect(sidecar.permit.queue.address.host == "flag")
    #expect(sidecar.permit.queue.locks.mode == .etcd)
    #expect(sidecar.settings.heartbeatInterval == .seconds(100))
  }

  /// One Secret with the credentials of both, mounted once.
  @Test func permitStoreUsesTheLockStoresCredentials() throws {
    let read = try PermitWebhookCommand.read(
      ["--redis-addresses", "a:1", "--queue-redis-address", "q:2"],
      ["REDIS_USERNAME": "me", "REDIS_PASSWORD": "hunter2"])
    #expect(read.template.needsSecret)
    #expect(
      read.template.secretArguments
        == ["--redis-credentials-directory", "/var/run/secrets/hippocampus"])
    #expect(read.permit.queue.sidecarAccess.ports.sorted() == [1, 2])
    #expect(read.permit.queue.locks.redis.credentials.password?.reveal == "hunter2")
    #expect(!"\(read.template) \(read.permit.queue)".contains("hunter2"))
  }

  @Test func withLocksInEtcdTheSecretServesBoth() throws {
    let read = try PermitWebhookCommand.read(
      ["--lock-mode", "etcd", "--etcd-addresses", "e:3", "--queue-redis-address", "q"],
      ["REDIS_PASSWORD": "hunter2"])
    #expect(read.template.needsSecret)
    let directory = "/var/run/secrets/hippocampus"
    #expect(
      read.template.secretArguments
        == [
          "--etcd-credentials-directory", directory, "--redis-credentials-directory", directory,
        ])
    #expect(read.permit.queue.sidecarAccess.ports.sorted() == [3, 6379])
  }

  @Test(arguments: [("127.0.0.1:1", true), ("localhost", true), ("q:1", false)])
  func loopbackAddressCausesAWarning(address: String, isWarned: Bool) throws {
    let logs = LogCapture()
    let read = try QueueOptions.read(["--queue-redis-address", address, "--redis-addresses", "a:1"])
    read.warn(Logger(label: "test") { _ in logs.handler })
    #expect(logs.lines.contains { $0.hasPrefix("warning: store addresses") } == isWarned)
  }

  @Test func memoryQueueCausesAWarningAndHasNoPort() throws {
    let logs = LogCapture()
    let read = try QueueOptions.read(["--lock-mode", "memory"])
    read.warn(Logger(label: "test") { _ in logs.handler })
    #expect(logs.lines.count == 2 && logs.lines.allSatisfy { $0.contains("this process only") })
    #expect(read.sidecarAccess.ports == [])
  }
}
