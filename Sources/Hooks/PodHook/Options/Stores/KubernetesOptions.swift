package import ArgumentParser
import Kubernetes
package import ServiceKit

/// The options for access to the Kubernetes API server, and for the names of the webhook's objects.
package struct KubernetesOptions: ParsableArguments {
  @Option(
    help: """
      A kubeconfig file whose user has a token or a client certificate. exec and auth-provider \
      plugins are not supported (default: the Pod's service account).
      """, completion: .file())
  package var kubeconfig: String?

  @Option(help: "The namespace that the webhook runs in (default: the hook's name).")
  package var podNamespace: String?

  @Option(help: "The webhook's Service (default: the hook's name, followed by -<variant> if any).")
  package var serviceName: String?

  package init() {}

  /// Resolves the options. Missing API access is an error only for an explicit `--kubeconfig`.
  ///
  /// - Parameters:
  ///   - environment: Provides the API server's address inside a cluster.
  ///   - fallback: The kubeconfig to use outside a cluster if none is given.
  func resolve(
    _ reader: inout OptionReader, environment: [String: String], identity: HookIdentity,
    fallback: String? = nil
  ) -> ClusterConfiguration {
    var configuration = ClusterConfiguration(isReaperEnabled: false)
    configuration.namespace = reader.dnsLabel(
      "pod-namespace", flag: podNamespace, default: identity.hookName)
    configuration.serviceName = reader.dnsLabel(
      "service-name", flag: serviceName, default: identity.serviceName)
    let given = reader.string("kubeconfig", flag: kubeconfig)
    if given == nil {
      configuration.access = .inCluster(
        environment: environment, readFile: ClusterConfiguration.readFile)
    }
    guard configuration.access == nil, let path = given ?? fallback else { return configuration }
    do throws(KubernetesError) {
      // As with kubectl, only the KUBECONFIG variable can list several files.
      let paths = kubeconfig == nil ? path.split(separator: ":").map(String.init) : [path]
      configuration.access = try KubernetesConfiguration(
        kubeconfigs: paths, readFile: ClusterConfiguration.readFile)
    } catch {
      configuration.accessError = error.message
      // KUBECONFIG may have been set for other programs, so reject only the flag.
      if kubeconfig != nil {
        configuration.isKubeconfigRejected = true
        reader.reject("kubeconfig", value: path, allowed: "a file that can be used (\(error))")
      }
    }
    return configuration
  }
}

/// The `webhook` options for access to the Kubernetes API server, and for the reaper, which
/// releases the locks and permits of stopped Pods.
package struct ClusterOptions: ParsableArguments {
  @OptionGroup package var kubernetes: KubernetesOptions

  @Flag(
    inversion: .prefixedNo,
    help: """
      Watch Pods. This releases the locks and permits of stopped Pods early, records Events and \
      labels holders (default: no).
      """)
  package var enableReaper: Bool?

  package init() {}

  /// Resolves the options. The reaper does not make missing API access an error, because annotated
  /// Pods cannot be created while the webhook is down.
  ///
  /// - Parameter environment: Provides the API server's address inside a cluster.
  package func resolve(
    _ reader: inout OptionReader, environment: [String: String], identity: HookIdentity
  ) -> ClusterConfiguration {
    var configuration = kubernetes.resolve(&reader, environment: environment, identity: identity)
    configuration.isReaperEnabled = reader.bool("enable-reaper", flag: enableReaper, default: false)
    if configuration.isReaperEnabled, configuration.access == nil {
      configuration.accessError = configuration.missingAccessReason
    }
    return configuration
  }
}

extension OptionReader {
  fileprivate mutating func dnsLabel(
    _ name: String, flag: String?, default fallback: String
  ) -> String {
    value(name, flag: flag, default: fallback, allowed: "a DNS label of at most 63 characters") {
      $0.utf8.count <= 63 && $0.wholeMatch(of: #/[a-z0-9]([-a-z0-9]*[a-z0-9])?/#) != nil ? $0 : nil
    }
  }
}

/// How the webhook reaches the API server, and which features use it.
package struct ClusterConfiguration: Sendable {
  /// `nil` if the webhook runs without the API server.
  var access: KubernetesConfiguration?
  /// Why `access` is `nil` although it was requested.
  var accessError: String?
  var isReaperEnabled: Bool
  /// The namespace of the webhook's Service, Secret and Leases.
  var namespace = ""
  /// The name of the webhook's Service.
  var serviceName = ""
  /// Whether `accessError` has already been reported as an error of `--kubeconfig`.
  var isKubeconfigRejected = false

  var missingAccessReason: String {
    accessError ?? "this process has neither a service account's token nor --kubeconfig"
  }

  private struct Unreadable: Error, CustomStringConvertible {
    let description: String
  }

  static let readFile: FileReader = { path in
    do throws(SmallFile.Failure) {
      return try SmallFile.read(path, limit: 4 << 20)
    } catch {
      throw Unreadable(description: error.reason)
    }
  }
}
