import CSupervisor
import Glibc

/// A child process that is created at once, to get a low PID, and then waits for its ``Launch``.
struct WaitingChild {
  let pid: pid_t
  /// A non-blocking stream socket to the child.
  let channel: Int32

  /// Creates the child, in a session of its own.
  ///
  /// - Parameter body: What the child does, given its end of the channel.
  /// - Throws: In the parent if there is no child, and in the child what `body` throws.
  init(_ body: (_ channel: Int32) throws(Failure) -> Never) throws(Failure) {
    var ends: [Int32] = [-1, -1]
    let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    guard socketpair(AF_UNIX, type, 0, &ends) == 0 else { throw .cannot("create a socket pair") }
    pid = supervisor_fork()
    guard pid >= 0 else { throw .cannot("create a process") }
    channel = ends[pid == 0 ? 1 : 0]
    close(ends[pid == 0 ? 0 : 1])
    guard pid == 0 else { return }
    setsid()
    try body(channel)
  }

  /// Ends the child's wait.
  func start(_ launch: Launch) {
    _ = withUnsafeBytes(of: launch) { send(channel, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
  }

  /// Waits in the child for ``start(_:)``. Exits if the parent has exited.
  static func waitForLaunch(on channel: Int32) -> Launch {
    supervisor_release_code_pages()
    var launch = Launch()
    while true {
      let count = withUnsafeMutableBytes(of: &launch) { read(channel, $0.baseAddress, $0.count) }
      if count == MemoryLayout<Launch>.size { return launch }
      guard count < 0, errno == EAGAIN else { _exit(1) }
      var request = pollfd(fd: channel, events: Int16(POLLIN), revents: 0)
      poll(&request, 1, -1)
    }
  }
}
