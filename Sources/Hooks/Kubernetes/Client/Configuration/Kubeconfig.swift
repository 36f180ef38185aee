import HTTPClient
import JSON

/// What kubeconfig files say together
/// (https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig): of the current
/// context and of each name the first file that has it.
struct Kubeconfig {
  let files: [KubeconfigFile]

  /// Access as the current context has it.
  func access() throws(KubernetesError) -> KubernetesAccess {
    var current: String?
    for file in files where current == nil { current = try file.root.text("current-context") }
    guard let current else { throw KubeconfigFile.configurationError("no current-context is set") }
    let (context, _) = try entry("context", current)
    let clusterName = try context.text("cluster") ?? ""
    let (cluster, file) = try entry("cluster", clusterName)
    guard let text = try cluster.text("server"), let (origin, path) = HTTPOrigin.parse(text)
    else {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has no server as https://host:port")
    }
    var access = KubernetesAccess(server: origin)
    access.path = path
    if let name = try cluster.text("tls-server-name") {
      access.server = HTTPOrigin(usesTLS: origin.usesTLS, host: name, port: origin.port)
      access.address = origin.host
    }
    if try cluster.setting("insecure-skip-tls-verify")?.bool == true {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has insecure-skip-tls-verify, which anybody on the way could use: "
          + "give certificate-authority-data instead")
    }
    if try cluster.text("proxy-url") != nil {
      throw KubeconfigFile.configurationError(
        "cluster \(clusterName) has a proxy-url, which is not supported")
    }
    access.authorities = try file.source(cluster, "certificate-authority")
    if let name = try context.text("user") {
      let (user, file) = try entry("user", name)
      try read(user, name, of: file, into: &access)
    }
    return access
  }

  private func read(
    _ user: JSONNode, _ name: String, of file: KubeconfigFile, into access: inout KubernetesAccess
  ) throws(KubernetesError) {
    if let method = try unsupportedAuthMethod(user) {
      throw KubeconfigFile.configurationError(
        "user \(name) has \(method), which is not supported: give a token, a tokenFile or a client "
          + "certificate, such as `kubectl create token` makes")
    }
    // As kubectl has it, the file goes first: it is the one that is renewed.
    if let path = try user.text("tokenFile") {
      access.token = .file(file.path(path))
    } else if let token = try user.text("token") {
      access.token = .bytes(Array(token.utf8))
    }
    let chain = try file.source(user, "client-certificate")
    let key = try file.source(user, "client-key")
    switch (chain, key) {
    case (nil, nil): break
    case (let chain?, let key?): access.certificate = (chain, key)
    default:
      throw KubeconfigFile.configurationError(
        "user \(name) has only one of client-certificate and client-key")
    }
  }

  /// How a user proves who it is, if nobody here can do that: by a program, say.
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

extension KubernetesAccess {
  /// What the current context of a kubeconfig file says.
  package init(kubeconfig path: String, readFile: FileReader) throws(KubernetesError) {
    try self.init(kubeconfigs: [path], readFile: readFile)
  }

  /// What the current context of several kubeconfig files says, as in the variable `KUBECONFIG`. Some of
  /// them may be missing.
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
      self = try Kubeconfig(files: files).access()
    } catch {
      let message = "kubeconfig \(paths.joined(separator: ":")): \(error.message)"
      throw KubernetesError(error.kind, missing.map { "\(message); \($0.message)" } ?? message)
    }
  }
}
