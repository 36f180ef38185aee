import Glibc

/// The file that Kubernetes reads when a container has ended, and shows with its state
/// (https://kubernetes.io/docs/tasks/debug/debug-application/determine-reason-pod-failure/).
enum TerminationMessage {
  private static let path = "/dev/termination-log"

  /// Replaces the message. Elsewhere than in a container of Kubernetes there is no such file, and
  /// nothing happens.
  static func write(_ text: String) {
    let file = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else { return }
    defer { close(file) }
    // Far shorter than what one write takes.
    _ = Glibc.write(file, text, text.utf8.count)
  }
}
