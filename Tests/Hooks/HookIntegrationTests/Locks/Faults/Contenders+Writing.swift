import LocalKubelet
import LocalServers
import LockHistories
import TestSupport

extension Contenders {
  /// The application of a Pod: asks its sidecar for the fencing token now and then, and writes with the
  /// last one that it knows, whether the sidecar answers or not.
  func write(as pod: RunningPod) async {
    var token: UInt64?
    while !Task.isCancelled {
      if pod.isAppRunning {
        let asked = now
        let lock = try? await withDeadline(
          .milliseconds(Soak.size(1000, soaking: 300)), "the sidecar answers"
        ) {
          try await pod.lock()
        }
        if let lock, lock.held, let current = lock.fencingToken.flatMap({ UInt64(exactly: $0) }) {
          token = current
          register.note {
            $0.statements.append(.init(pod.uid, token: current, asked: asked, answered: now))
          }
        }
        if let token { register.write(token, by: pod.uid) }
      }
      try? await Task.sleep(for: .milliseconds(Soak.size(200, soaking: 50)))
    }
  }
}
