import ArgumentParser
import Kubernetes
package import PodContract
package import ServiceKit

/// The options for access to the Kubernetes API server.
package struct KubernetesOptions: ParsableArguments, Sendable {
  @Option(
    "kubeconfig", .file,
    help: """
      A kubeconfig file whose user has a token or a client certificate. exec and auth-provider \
      plugins are not supported (default: the Pod's service account).
      """)
  private var kubeconfig: String?

  @Option(
    "pod-namespace", .dnsLabel(),
    help: "The namespace that the webhook runs in (default: the hook's name).")
  private var namespace: String?

  package init() {}

  /// Finds the API server. The result says why if there is none.
  ///
  /// - Parameters:
  ///   - identity: Provides the default namespace.
  ///   - environment: Provides the API server's address inside a cluster.
  ///   - fallback: The kubeconfig to use outside a cluster if none is given.
  /// - Throws: Only if the file in the flag `--kubeconfig` cannot be used. The variable `KUBECONFIG`
  ///   may have been set for other programs.
  package func access(
    for identity: HookIdentity, environment: [String: String] = ProcessEnvironment.current,
    fallback: String? = nil
  ) throws(UsageError) -> ClusterAccess {
    var access = ClusterAccess(namespace: namespace ?? identity.hookName)
    if kubeconfig == nil {
      access.configuration = .inCluster(environment: environment, readFile: ClusterAccess.readFile)
    }
    guard access.configuration == nil, let path = kubeconfig ?? fallback else { return access }
    let isFlag = kubeconfig != nil && kubeconfig != environment["KUBECONFIG"]
    do throws(KubernetesError) {
      // As with kubectl, only the variable can list several files.
      let paths = isFlag ? [path] : path.split(separator: ":").map(String.init)
      access.configuration = try KubernetesConfiguration(
        kubeconfigs: paths, readFile: ClusterAccess.readFile)
    } catch {
      if isFlag {
        throw UsageError("kubeconfig", value: path, allowed: "a file that can be used (\(error))")
      }
      access.unavailableReason = error.message
    }
    return access
  }
}
