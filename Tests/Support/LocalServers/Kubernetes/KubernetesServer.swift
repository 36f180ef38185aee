import FoundationEssentials
import Glibc

/// A kube-apiserver on 127.0.0.1, without controllers or nodes.
package struct KubernetesServer: Sendable {
  /// The path of an administrator's kubeconfig, in JSON.
  package let kubeconfig: String
  package let port: Int
  /// An administrator's bearer token.
  package let token: String
  private let controlPlane: LocalProcess

  fileprivate init(kubeconfig: String, controlPlane: LocalProcess) throws {
    let text = try String(contentsOfFile: kubeconfig, encoding: .utf8)
    guard let port = text.firstMatch(of: /127\.0\.0\.1:(\d+)/).flatMap({ Int($0.1) }),
      let token = text.firstMatch(of: /"token": "(\w+)"/)
    else { throw LocalServersError(.system, "\(kubeconfig) has no port or no token") }
    self.kubeconfig = kubeconfig
    self.port = port
    self.token = String(token.1)
    self.controlPlane = controlPlane
  }

  /// Suspends kube-apiserver with SIGSTOP. Its sockets stay open.
  package func pause() async throws {
    let identifier = try await processIdentifier
    Glibc.kill(identifier, SIGSTOP)
    try await withDeadline(.seconds(60), "kube-apiserver is suspended") {
      while !LocalProcess.isStopped(identifier) { try await Task.sleep(for: .milliseconds(1)) }
    }
  }

  package func resume() async throws { Glibc.kill(try await processIdentifier, SIGCONT) }

  /// Sends SIGKILL to kube-apiserver.
  package func kill() async throws { Glibc.kill(try await processIdentifier, SIGKILL) }

  /// Kills kube-apiserver if it runs, starts it again with its data, and returns once it is ready.
  package func restart() async throws {
    let previous = try await processIdentifier
    controlPlane.signal(.hangUp)
    try await withDeadline(.seconds(240), "kube-apiserver is ready again") {
      while try await processIdentifier == previous { try await Task.sleep(for: .milliseconds(20)) }
    }
  }

  private var processIdentifier: Int32 {
    get async throws {
      let line = try await controlPlane.line(containing: "The cluster is ready")
      guard let identifier = line.split(separator: " ").last.flatMap({ Int32($0) }) else {
        throw LocalServersError(.system, "this line does not end in a PID: \(line)")
      }
      return identifier
    }
  }
}

extension LocalProcesses {
  /// Starts etcd and kube-apiserver with `control_plane.py`, and returns once they are ready.
  package func startKubernetesServer() async throws -> KubernetesServer {
    let folder = try newDirectory("kubernetes")
    let kubeconfig = "\(folder)/kubeconfig"
    let process = try await start(
      LocalProcess.Command(
        name: "kubernetes", executable: Repository.python,
        arguments: [Repository.pythonScript("control_plane.py"), "--kubeconfig", kubeconfig],
        environment: ["TMPDIR": folder], installHint: Repository.installHint))
    try await withDeadline(.seconds(240), "the Kubernetes API server is ready") {
      try await process.line(containing: "The cluster is ready")
    }
    return try KubernetesServer(kubeconfig: kubeconfig, controlPlane: process)
  }
}
