import LocalServers
import Logging
import PodInjection
import Redis
import ServiceKit
import Testing

@testable import HookTestSupport
@testable import HookWebhook
@testable import StoreAccess

@Suite struct StoreOptionsTests {
  /// The sidecar's arguments must select the same store.
  @Test(arguments: [
    ["--redis-addresses", "a,b:7000, c:1"],
    ["--redis-addresses", "rediss://a/3,redis://b:1/2,[::1]:5"],
    ["--key-prefix", "team:"], ["--key-prefix=-odd"], ["--redis-timeout", "1500ms"],
    ["--lock-mode", "memory"],
  ])
  func theSidecarsArgumentsReadBackAsTheSameStore(arguments: [String]) throws {
    let webhook = try StoreOptions.read(arguments)
    let sidecar = try StoreOptions.read(webhook.sidecarAccess.arguments)
    #expect(sidecar.mode == webhook.mode && sidecar.keyPrefix == webhook.keyPrefix)
    #expect(sidecar.redis.timeout == webhook.redis.timeout)
    #expect(sidecar.redis.addresses == webhook.redis.addresses)
  }

  @Test func theLoopbackDefaultIsRefusedInACluster() throws {
    let cluster = ["KUBERNETES_SERVICE_HOST": "10.0.0.1"]
    #expect(try StoreOptions.faults([], cluster).map(\.option) == ["--redis-addresses"])
    #expect(try StoreOptions.faults(["--redis-addresses", "127.0.0.1"], cluster) == [])
  }

  @Test(arguments: [
    "redis://user:hunter2@a:1", "rediss://:hunter2@a", "a:1,redis://:hunter2@b:2",
    "user:hunter2@a:1", "redis://:hun,ter2@a", "redis://:hunter2",
  ])
  func credentialsInAddressesAreRefusedAndNotRepeated(addresses: String) throws {
    for (arguments, environment) in [
      (["--redis-addresses", addresses], [:]), ([], ["REDIS_ADDRESSES": addresses]),
    ] as [([String], [String: String])] {
      let faults = try StoreOptions.faults(arguments, environment)
      #expect(faults.count == 1 && faults.first?.option == "--redis-addresses")
      for fault in faults {
        #expect(!fault.description.contains("hunter2"))
        #expect(!fault.description.contains("ter2"))
      }
    }
  }

  @Test func secretsComeFromVariablesAndFilesAndStayOutOfArguments() throws {
    let read = try LockWebhookCommand.read(
      ["--redis-addresses", "a:1"], ["REDIS_USERNAME": "me", "REDIS_PASSWORD": "hunter2"])
    #expect(
      read.store.redis.credentials.username == "me"
        && read.store.redis.credentials.password?.reveal == "hunter2")
    #expect(!"\(read.template) \(read.store)".contains("hunter2"))
  }

  @Test func aMissingPasswordFileIsNamed() throws {
    let faults = try StoreOptions.faults(["--redis-password-file", "/nowhere/p"])
    #expect(faults.map(\.option) == ["--redis-password-file"])
    #expect(faults.first?.value == "/nowhere/p")
  }

  @Test func aMountedSecretMayLackAnyFile() async throws {
    try await withTemporaryDirectory { directory in
      let arguments = ["--redis-credentials-directory", directory]
      let empty = try StoreOptions.read(arguments).redis.credentials
      #expect(empty.password == nil)
      #expect(empty.authorityFile == nil)
      for name in ["username", "password", "ca.crt"] {
        try writeFile("\(name) text\n", to: "\(directory)/\(name)")
      }
      let full = try StoreOptions.read(arguments).redis.credentials
      #expect(full.username == "username text" && full.password?.reveal == "password text")
      #expect(full.authorityFile?.hasSuffix("/ca.crt") == true)
      #expect(full.keyFile == nil)
    }
  }

  @Test(arguments: [
    ("127.0.0.1:1", true), ("localhost", true), ("[::1]:1", true), ("127.9.9.9", true),
    ("a:1,localhost:2", true), ("a:1", false), ("10.127.0.1", false),
  ])
  func loopbackAddressesCauseAWarning(addresses: String, isWarned: Bool) throws {
    let logs = LogCapture()
    let store = try StoreOptions.read(["--redis-addresses", addresses])
    store.warn(Logger(label: "test") { _ in logs.handler })
    #expect(logs.lines.contains { $0.hasPrefix("warning: store addresses") } == isWarned)
  }

  @Test func memoryStoreCausesAWarning() throws {
    let logs = LogCapture()
    let store = try StoreOptions.read(["--lock-mode", "memory"])
    store.warn(Logger(label: "test") { _ in logs.handler })
    #expect(logs.lines.count == 1 && logs.lines[0].contains("this process only"))
    #expect(store.sidecarAccess.ports == [])
  }

  @Test func memberPortsAreDeduplicated() throws {
    let read = try LockWebhookCommand.read(["--redis-addresses", "a:7,b:6,c:7,d"])
    #expect(read.store.sidecarAccess.ports.sorted() == [6, 7, 6379])
  }
}
