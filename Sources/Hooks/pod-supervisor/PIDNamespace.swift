import CSupervisor
import Glibc

/// Creates a child that is PID 1 of a namespace of its own, for an init system such as s6-overlay.
///
/// Without `CAP_SYS_ADMIN`, the child also gets a user namespace, in which each ID stands for itself. See
/// pid_namespaces(7) and user_namespaces(7). When the child ends, the kernel kills all that it has started.
enum PIDNamespace {
  /// Like `fork`: returns the child's PID in the parent, and 0 in the child.
  ///
  /// - Throws: In the parent, if the kernel or a security profile forbids the namespaces.
  static func fork() throws(Failure) -> pid_t {
    let plain = supervisor_fork_as_init(0)
    if plain >= 0 { return plain }
    // A new user namespace starts with all capabilities, which the container's programs must not gain.
    let forbidden = (0..<64 as Range<UInt>).filter { supervisor_prctl(PR_CAPBSET_READ, $0) == 0 }
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0 else { throw .cannot("create a pipe") }
    defer { for end in ends where end >= 0 { close(end) } }
    // The maps of a process that is not dumpable belong to root.
    let wasDumpable = supervisor_prctl(PR_GET_DUMPABLE, 0) == 1
    _ = supervisor_prctl(PR_SET_DUMPABLE, 1)
    let pid = supervisor_fork_as_init(1)
    var byte: UInt8 = 0
    if pid == 0 {
      close(exchange(&ends[1], with: -1))
      guard read(ends[0], &byte, 1) == 1,
        forbidden.allSatisfy({ supervisor_prctl(PR_CAPBSET_DROP, $0) == 0 })
      else { _exit(1) }
      return 0
    }
    defer { _ = supervisor_prctl(PR_SET_DUMPABLE, wasDumpable ? 1 : 0) }
    guard pid > 0 else { throw refusal("create a user namespace") }
    guard map("uid_map", of: pid, own: geteuid()), map("gid_map", of: pid, own: getegid()),
      write(ends[1], &byte, 1) == 1
    else { throw refusal("map the IDs of a user namespace") }
    return pid
  }

  /// Creates the namespaces for a child that exits at once.
  ///
  /// - Throws: If ``fork()`` would fail.
  static func check() throws(Failure) {
    let pid = try fork()
    if pid == 0 { _exit(0) }
    var status: Int32 = 0
    guard waitpid(pid, &status, 0) == pid, status == 0 else {
      // AppArmor can allow a user namespace, and deny all capabilities in it.
      errno = EPERM
      throw refusal("use a user namespace")
    }
  }

  private static func refusal(_ action: String) -> Failure {
    Failure(
      Failure.cannot(action).message
        + "; the program must be PID 1, so add the capability SYS_ADMIN, or allow that on this node"
    )
  }

  /// Maps all of this process's IDs or, without the capability to change its ID, only its own.
  private static func map(_ file: String, of pid: pid_t, own: UInt32) -> Bool {
    let ranges = contents(of: "/proc/self/\(file)").split(separator: "\n").map { line in
      let fields = line.split(separator: " ")
      return fields.count == 3 ? "\(fields[0]) \(fields[0]) \(fields[2])\n" : ""
    }
    if overwrite("/proc/\(pid)/\(file)", with: ranges.joined()) { return true }
    if file == "gid_map", !overwrite("/proc/\(pid)/setgroups", with: "deny") { return false }
    return overwrite("/proc/\(pid)/\(file)", with: "\(own) \(own) 1\n")
  }

  private static func contents(of path: String) -> String {
    var bytes = [UInt8](repeating: 0, count: 4096)
    let file = open(path, O_RDONLY | O_CLOEXEC)
    defer { close(file) }
    let count = read(file, &bytes, bytes.count)
    return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
  }

  private static func overwrite(_ path: String, with text: String) -> Bool {
    let file = open(path, O_WRONLY | O_CLOEXEC)
    guard file >= 0 else { return false }
    defer { close(file) }
    return !text.isEmpty && write(file, text, text.utf8.count) == text.utf8.count
  }
}
