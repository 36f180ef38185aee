import Logging
import NIOPosix
import PodContract
import ServiceKit
import Testing

@testable import HookTestSupport
@testable import HookWebhook
@testable import StoreAccess

@Suite struct KubernetesOptionsTests {
  private func access(
    _ arguments: [String], _ environment: [String: String] = [:], fallback: String? = nil
  ) throws -> ClusterAccess {
    try KubernetesOptions.read(arguments, environment)
      .access(for: .exactlyOne(variant: nil), environment: environment, fallback: fallback)
  }

  @Test func noAPIAccessOutsideACluster() throws {
    let cluster = try access([])
    #expect(cluster.makeClient() == nil && cluster.unavailableReason.contains("--kubeconfig"))
    #expect(cluster.namespace == "exactly-one-pod-hook")
  }

  @Test func askingForTheControllerWithoutAnAPIServerIsNoError() throws {
    let webhook = try LockWebhookCommand.read(["--enable-controller"]).webhook
    let cluster = try webhook.kubernetes.access(for: .exactlyOne(variant: nil), environment: [:])
    #expect(webhook.isControllerEnabled && cluster.makeClient() == nil)
  }

  @Test func unusableKubeconfigIsAnErrorOnlyAsAFlag() throws {
    let path = "/nowhere/config"
    let usage = #expect(throws: UsageError.self) { try access(["--kubeconfig", path]) }
    let flag = try #require(usage?.errors.first)
    #expect(flag.option == "--kubeconfig" && flag.value == path)
    #expect(flag.allowed.contains("no such file"))
    // KUBECONFIG may have been set for kubectl.
    #expect(try access([], ["KUBECONFIG": path]).unavailableReason.contains("no such file"))
  }

  @Test(arguments: [(nil, "--kubeconfig"), ("/nowhere/.kube/config", "/nowhere/.kube/config")])
  func leasesWithoutAccessAreOneError(fallback: String?, advice: String) throws {
    let stores = StoreFactory(
      clientName: "test", cluster: try access([], fallback: fallback),
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: Logger(label: "test"))
    let options = try StoreOptions.read(["--lock-mode", "kubernetes"])
    let usage = #expect(throws: UsageError.self) { try stores.makeLockStore(options) }
    #expect(usage?.errors.map { $0.allowed.contains(advice) } == [true])
  }
}
