/// A kube-apiserver on 127.0.0.1, without controllers or nodes.
package struct KubernetesServer: Sendable {
  /// The path of an administrator's kubeconfig, in JSON.
  package let kubeconfig: String
}

extension LocalProcesses {
  /// Starts etcd and kube-apiserver with `control_plane.py`, and returns once they are ready.
  package func startKubernetesServer() async throws -> KubernetesServer {
    let folder = try newDirectory("kubernetes")
    let server = KubernetesServer(kubeconfig: "\(folder)/kubeconfig")
    let process = try await start(
      LocalProcess.Command(
        name: "kubernetes", executable: Repository.python,
        arguments: [
          Repository.pythonScript("control_plane.py"), "--kubeconfig", server.kubeconfig,
        ],
        environment: ["TMPDIR": folder], installHint: Repository.installHint))
    try await withDeadline(.seconds(240), "the Kubernetes API server is ready") {
      try await process.line(containing: "The cluster is ready")
    }
    return server
  }
}
