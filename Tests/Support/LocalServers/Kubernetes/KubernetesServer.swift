/// A Kubernetes API server on 127.0.0.1 without nodes, in memory (`scripts/kubernetes_server`).
package struct KubernetesServer: Sendable {
  /// The file that says where it is, in JSON.
  package let kubeconfig: String
  private let process: LocalProcess

  /// What it logged lately.
  package var output: [String] { process.output }

  fileprivate init(kubeconfig: String, process: LocalProcess) {
    self.kubeconfig = kubeconfig
    self.process = process
  }
}

extension LocalProcesses {
  /// Starts an API server; returns once it serves.
  ///
  /// - Parameter arguments: further ones, such as `--version 1.35`.
  package func startKubernetesServer(_ arguments: String...) async throws -> KubernetesServer {
    let kubeconfig = try newDirectory("kubernetes") + "/kubeconfig"
    let process = try await start(
      LocalProcess.Command(
        name: "kubernetes", executable: Repository.python,
        arguments: [Repository.pythonScript("kubernetes_server"), "--kubeconfig", kubeconfig] + arguments,
        environment: ["PYTHONDONTWRITEBYTECODE": "1"], installHint: Repository.installHint))
    try await withDeadline(.seconds(90), "the Kubernetes API server is ready") {
      try await process.line(containing: "ready")
    }
    return KubernetesServer(kubeconfig: kubeconfig, process: process)
  }
}
