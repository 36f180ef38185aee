import HTTPClient
import JSON

/// The merged view of one or more kubeconfig files.
///
/// The first file that defines the current context or a named entry wins
/// (https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig).
struct Kubeconfig {
  let files: [KubeconfigFile]

  /// Returns the client configuration of the current context.
  func clientConfiguration() throws(KubernetesError) -> KubernetesConfiguration {
    var current: String?
    for file in files where current == nil { current = try file.root.text("current-context") }
    guard let current else { throw KubeconfigFile.configurationError("no current-context is set") }
    let (context, _) = try entry("context", current)
    let clusterName = try context.text("cluster") ?? ""
    let (cluster, file) = try entry("cluster", clusterName)
    guard let text = try cluster.text("server"), let (origin, path) = HTTPOrigin.parse(text)
    else {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has no server of the form https://host:port")
    }
    var configuration = KubernetesConfiguration(server: origin)
    configuration.path = path
    if let name = try cluster.text("tls-server-name") {
      configuration.server = HTTPOrigin(usesTLS: origin.usesTLS, host: name, port: origin.port)
      configuration.address = origin.host
    }
    if try cluster.setting("insecure-skip-tls-verify")?.bool == true {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has insecure-skip-tls-verify, which allows man-in-the-middle attacks: "
          + "use certificate-authority-data instead")
    }
    if try cluster.text("proxy-url") != nil {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has a proxy-url, which is not supported")
    }
    configuration.authorities = try file.source(cluster, "certificate-authority")
    if let name = try context.text("user") {
      let (user, file) = try entry("user", name)
      try read(user, name, of: file, into: &configuration)
    }
    return configuration
  }

  private func read(
    _ user: JSONNode, _ name: String, of file: KubeconfigFile,
    into configuration: inout KubernetesConfiguration
  ) throws(KubernetesError) {
    if let method = try unsupportedAuthMethod(user) {
      throw KubeconfigFile.configurationError(
        "user \(name) has \(method), which is not supported: use a token, a tokenFile or a client "
          + "certificate, for example from `kubectl create token`")
    }
    // As in kubectl, the file takes precedence, because it is the one that is rotated.
    if let path = try user.text("tokenFile") {
      configuration.token = .file(file.path(path))
    } else if let token = try user.text("token") {
      configuration.token = .bytes(Array(token.utf8))
    }
    let chain = try file.source(user, "client-certificate")
    let key = try file.source(user, "client-key")
    switch (chain, key) {
    case (nil, nil): break
    case (let chain?, let key?): configuration.certificate = (chain, key)
    default:
      throw KubeconfigFile.configurationError(
        "user \(name) has only one of client-certificate and client-key")
    }
  }

  /// Describes the user's authentication method if it is unsupported, such as an exec plugin.
  private func unsupportedAuthMethod(_ user: JSONNode) throws(KubernetesError) -> String? {
    if let plugin = try user.setting("exec") {
      return "exec (the program \(try plugin.text("command") ?? "without a name"))"
    }
    if let provider = try user.setting("auth-provider") {
      return "auth-provider (\(try provider.text("name") ?? "without a name"))"
    }
    return try user.setting("username").map { _ in "username" }
  }

  private func entry(
    _ kind: String, _ name: String
  ) throws(KubernetesError) -> (JSONNode, KubeconfigFile) {
    for file in files {
      if let entry = try file.entry(kind, name) { return (entry, file) }
    }
    throw KubeconfigFile.configurationError("there is no \(kind) \(name)")
  }
}

extension KubernetesConfiguration {
  /// Loads the current context of one or more kubeconfig files, as listed in `KUBECONFIG`. Missing
  /// files are skipped.
  package init(kubeconfigs paths: [String], readFile: FileReader) throws(KubernetesError) {
    var files: [KubeconfigFile] = []
    var missing: KubernetesError?
    for path in paths {
      let bytes: [UInt8]
      do throws(KubernetesError) {
        bytes = try Source.file(path).read(readFile, "kubeconfig")
      } catch {
        missing = error
        continue
      }
      let directory = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "."
      do throws(KubernetesError) {
        files.append(try KubeconfigFile(parsing: bytes, directory: directory))
      } catch {
        throw KubernetesError(error.kind, "kubeconfig \(path): \(error.message)")
      }
    }
    if files.isEmpty, let missing { throw missing }
    do throws(KubernetesError) {
      self = try Kubeconfig(files: files).clientConfiguration()
    } catch {
      let message = "kubeconfig \(paths.joined(separator: ":")): \(error.message)"
      throw KubernetesError(error.kind, missing.map { "\(message); \($0.message)" } ?? message)
    }
  }
}
