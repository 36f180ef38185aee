import Logging
import NIOPosix
package import PodContract
package import ServiceKit
package import StoreAccess

extension StoreFactory {
  /// Creates the factory of a one-shot command such as `status`, and turns logging off, because the
  /// command prints its own errors.
  ///
  /// Outside a cluster, it falls back to `~/.kube/config` as kubectl does.
  ///
  /// - Throws: If the file in `--kubeconfig` cannot be used.
  package static func forCommand(
    of identity: HookIdentity, _ kubernetes: KubernetesOptions
  ) throws(UsageError) -> StoreFactory {
    let fallback = ProcessEnvironment.current["HOME"].map { "\($0)/.kube/config" }
    return StoreFactory(
      clientName: identity.hookName,
      cluster: try kubernetes.access(for: identity, fallback: fallback), isOneShot: true,
      eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
      logger: Telemetry(bootstrap: .critical, component: "command").logger)
  }
}
