package import ArgumentParser
import Kubernetes
package import ServiceKit

/// The options of `webhook` that have to do with the cluster's API server.
package struct ClusterOptions: ParsableArguments {
  @Option(
    help: """
      How to reach the API server: a kubeconfig file (default: as the Pod's service account).
      """, completion: .file())
  package var kubeconfig: String?

  @Flag(
    inversion: .prefixedNo,
    help: "Free what Pods hold as soon as they have provably stopped (default: no).")
  package var enableReaper: Bool?

  package init() {}

  /// Guarded Pods depend on the webhook, so it does without an API server that it cannot ask.
  ///
  /// - Parameter environment: says where the API server is, inside a cluster.
  package func resolve(
    _ reader: inout OptionReader, environment: [String: String]
  ) -> ClusterConfiguration {
    let isReaping = reader.bool("enable-reaper", flag: enableReaper, default: false)
    var configuration = ClusterConfiguration(isReaping: isReaping)
    guard let path = reader.string("kubeconfig", flag: kubeconfig) else {
      configuration.access = .inCluster(
        environment: environment, readFile: ClusterConfiguration.readFile)
      if isReaping, configuration.access == nil {
        configuration.fault = "this process has neither a service account's token nor --kubeconfig"
      }
      return configuration
    }
    do throws(KubernetesError) {
      // As with kubectl, only the variable names several.
      let paths = kubeconfig == nil ? path.split(separator: ":").map(String.init) : [path]
      configuration.access = try KubernetesAccess(
        kubeconfigs: paths, readFile: ClusterConfiguration.readFile)
    } catch {
      configuration.fault = error.message
      // The variable is there for other programs, too.
      if kubeconfig != nil {
        reader.reject("kubeconfig", value: path, allowed: "a file that can be used (\(error))")
      }
    }
    return configuration
  }
}

/// How the API server is reached, and what for.
package struct ClusterConfiguration: Sendable {
  /// Nil: it is not.
  var access: KubernetesAccess?
  /// Why not, if somebody wanted it.
  var fault: String?
  let isReaping: Bool
  /// Whether Pods are deleted that run while another holds their lock.
  package var deletesUsurped = false

  init(isReaping: Bool) { self.isReaping = isReaping }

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

/// Whether Pods are deleted: for hooks of which only one may run.
package struct UsurpationOptions: ParsableArguments {
  @Flag(
    inversion: .prefixedNo,
    help: "Delete a Pod that runs while another holds its lock (default: no).")
  package var reaperDeletesUsurped: Bool?

  package init() {}

  package func resolve(_ reader: inout OptionReader, _ cluster: inout ClusterConfiguration) {
    cluster.deletesUsurped = reader.bool(
      "reaper-deletes-usurped", flag: reaperDeletesUsurped, default: false)
    if cluster.deletesUsurped, !cluster.isReaping {
      reader.reject("reaper-deletes-usurped", value: "true", allowed: "true with --enable-reaper")
    }
  }
}
