import Glibc

/// The controlling terminal of a container with `tty: true`, on its way to the application.
struct Terminal: BitwiseCopyable {
  private let descriptor: Int32

  /// Gives up the controlling terminal. Returns `nil` unless this process leads a session that has
  /// one. Signals must be blocked.
  static func release() -> Terminal? {
    let streams = [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO]
    guard let descriptor = streams.first(where: { tcgetsid($0) == getpid() }),
      ioctl(descriptor, UInt(TIOCNOTTY)) == 0
    else { return nil }
    // The kernel sends these in response. They must not be forwarded.
    Signals.discardPending(SIGHUP)
    Signals.discardPending(SIGCONT)
    return Terminal(descriptor: descriptor)
  }

  /// Makes this the controlling terminal of the caller's new session.
  func acquire() { _ = ioctl(descriptor, UInt(TIOCSCTTY), 0) }
}
