import FoundationEssentials
import HTTPClient
import Testing

@testable import Kubernetes

@Suite("Kubernetes: client configuration")
struct KubeconfigTests {
  private func read(cluster: String, user: String) throws -> KubernetesConfiguration {
    let text = """
      {"apiVersion":"v1","kind":"Config","current-context":"here",
       "contexts":[{"name":"other","context":{}},
                   {"name":"here","context":{"cluster":"c","user":"u"}}],
       "clusters":[{"name":"c","cluster":\(cluster)}],
       "users":[{"name":"u","user":\(user)}]}
      """
    return try KubernetesConfiguration(kubeconfigs: ["/etc/kube/config"]) { path in
      #expect(path == "/etc/kube/config")
      return Array(text.utf8)
    }
  }

  @Test func theCurrentContextGivesServerAndCredentials() throws {
    let authority = Data("PEM".utf8).base64EncodedString()
    let configuration = try read(
      cluster: """
        {"server":"https://10.0.0.1:6443/k8s/","certificate-authority-data":"\(authority)"}
        """,
      user: #"{"token":"secret","client-certificate":"me.crt","client-key":"/keys/me.key"}"#)
    #expect(configuration.server == HTTPOrigin(usesTLS: true, host: "10.0.0.1", port: 6443))
    #expect(configuration.path == "/k8s")
    #expect(configuration.authorities == .bytes(Array("PEM".utf8)))
    #expect(configuration.token == .bytes(Array("secret".utf8)))
    #expect(configuration.certificate?.chain == .file("/etc/kube/me.crt"))
    #expect(configuration.certificate?.key == .file("/keys/me.key"))
    #expect("\(configuration)" == "https://10.0.0.1:6443/k8s")
  }

  @Test func aTokenFileTakesPrecedence() throws {
    let configuration = try read(
      cluster: #"{"server":"https://a","tls-server-name":"b"}"#,
      user: #"{"token":"old","tokenFile":"token"}"#)
    #expect(configuration.token == .file("/etc/kube/token"))
    #expect(configuration.server.host == "b")
    #expect(configuration.address == "a")
  }

  @Test(
    "Unsupported settings are reported",
    arguments: [
      (#"{"server":"https://a"}"#, #"{"exec":{"command":"aws"}}"#, "exec (the program aws)"),
      (#"{"server":"https://a"}"#, #"{"auth-provider":{"name":"gcp"}}"#, "auth-provider (gcp)"),
      (#"{"server":"https://a"}"#, #"{"username":"me","password":"x"}"#, "username"),
      (#"{"server":"https://a"}"#, #"{"client-key":"x"}"#, "only one of"),
      (
        #"{"server":"https://a","insecure-skip-tls-verify":true}"#, "{}", "insecure-skip-tls-verify"
      ),
      (#"{"server":"https://a","proxy-url":"http://b"}"#, "{}", "proxy-url"),
      (#"{"server":"a:6443"}"#, "{}", "https://host:port"),
      (#"{"server":"https://a","certificate-authority-data":"?"}"#, "{}", "Base64"),
    ])
  func rejectsInvalidInput(_ cluster: String, _ user: String, _ words: String) throws {
    let error = #expect(throws: KubernetesError.self) { try read(cluster: cluster, user: user) }
    #expect(error?.kind == .configuration)
    #expect(error?.message.contains(words) == true, "\(error?.message ?? "")")
  }

  private static let cluster = """
    apiVersion: v1
    clusters:
    - cluster:
        certificate-authority: ca.crt
        server: https://127.0.0.1:40000
      name: kind-kind
    current-context: ""
    kind: Config
    preferences: {}

    """
  private static let user = """
    contexts:
    - context:
        cluster: kind-kind
        user: me
      name: kind-kind
    current-context: kind-kind
    users:
    - name: me
      user:
        tokenFile: token

    """

  @Test("YAML files are merged, and relative paths are resolved against their own file")
  func files() throws {
    let files = ["/a/config": Self.cluster, "/b/config": Self.user]
    let configuration = try KubernetesConfiguration(kubeconfigs: [
      "/a/config", "/gone", "/b/config",
    ]) {
      path in
      guard let text = files[path] else { throw CancellationError() }
      return Array(text.utf8)
    }
    #expect("\(configuration)" == "https://127.0.0.1:40000")
    #expect(configuration.authorities == .file("/a/ca.crt"))
    #expect(configuration.token == .file("/b/token"))
  }

  @Test("An error mentions the missing file")
  func missingFile() {
    let error = #expect(throws: KubernetesError.self) {
      try KubernetesConfiguration(kubeconfigs: ["/a/config", "/gone"]) { path in
        guard path == "/a/config" else { throw CancellationError() }
        return Array(Self.cluster.utf8)
      }
    }
    #expect(error?.message.contains("no current-context is set; the kubeconfig /gone") == true)
  }

  @Test("Unsupported YAML is rejected with its line and a workaround")
  func rejectsUnsupportedYAML() {
    let error = #expect(throws: KubernetesError.self) {
      try KubernetesConfiguration(kubeconfigs: ["config"]) { _ in
        Array("kind: Config\nusers: *all\n".utf8)
      }
    }
    #expect(error?.message.hasPrefix("kubeconfig config: line 2 cannot be read") == true)
    #expect(error?.message.contains("-o json") == true)
  }

  @Test func loadsTheInClusterConfiguration() throws {
    let variables = ["KUBERNETES_SERVICE_HOST": "fd00::1", "KUBERNETES_SERVICE_PORT": "443"]
    let configuration = try #require(
      KubernetesConfiguration.inCluster(environment: variables, directory: "/sa") { _ in [] })
    #expect("\(configuration)" == "https://[fd00::1]")
    #expect(configuration.token == .file("/sa/token"))
    #expect(configuration.authorities == .file("/sa/ca.crt"))
    #expect(KubernetesConfiguration.inCluster(environment: [:]) { _ in [] } == nil)
    // A Pod that gets no token (`automountServiceAccountToken: false`).
    #expect(
      KubernetesConfiguration.inCluster(environment: variables) { _ in throw CancellationError() }
        == nil)
  }
}
