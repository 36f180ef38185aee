import CSupervisor
import Glibc

/// The descendants of this process.
enum ProcessTree {
  enum Termination {
    case exited(Int32)
    case signaled(Int32)

    /// The code that a shell or a container runtime reports.
    var exitCode: Int32 {
      switch self {
      case .exited(let code): code
      case .signaled(let signal): 128 + signal
      }
    }
  }

  struct Usage {
    /// Whether a thread runs, or waits for the CPU or a disk.
    var isBusy = false
    /// Of all processes, past and present.
    var cpuTime = Duration.zero
    /// One text for each process, which changes when it has waited for a child.
    var processes: [String] = []
  }

  /// Keeps descendants in the tree when their parents exit, as if this process were PID 1.
  static func adoptOrphans() throws(Failure) {
    guard supervisor_prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 else { throw .cannot("adopt orphans") }
  }

  /// Uses up the PIDs below 300, which Linux then never assigns again (`RESERVED_PIDS`).
  ///
  /// In a container's own PID namespace, the supervisor and the watchdog always have such PIDs, and
  /// the application never does. So a PID file from an earlier run cannot name either of them.
  /// Their PIDs are not constant, because the container runtime's threads use some first.
  static func skipReservedPIDs() {
    let reserved: Range<pid_t> = 1..<300
    for _ in reserved where !reserved.contains(supervisor_use_pid()) { return }
  }

  /// Reaps the children that have exited, and returns how `child` ended if it is one of them.
  static func reap(watching child: pid_t) -> Termination? {
    var status: Int32 = 0
    while case let pid = waitpid(-1, &status, WNOHANG), pid > 0 {
      guard pid == child else { continue }
      let signal = status & 0x7f
      return signal == 0 ? .exited((status >> 8) & 0xff) : .signaled(signal)
    }
    return nil
  }

  /// Kills all descendants and waits until they are gone. PID 1 kills its whole namespace.
  ///
  /// - Returns: False if a process cannot be found or signaled. The caller must then exit, on which
  ///   the kernel or the container runtime kills what is left.
  @discardableResult
  static func killAll() -> Bool {
    if getpid() == 1 { kill(-1, SIGKILL) }
    var pause: useconds_t = 1000
    while hasLiveChildren() {
      let results = descendants().map { send(SIGKILL, to: $0) }
      if results.isEmpty || results.contains(false) { return false }
      usleep(pause)
      // A process in uninterruptible I/O can take arbitrarily long to die.
      pause = min(pause + 1000, 100_000)
    }
    return true
  }

  /// Sends a signal, and returns `false` if that is not permitted.
  ///
  /// Without `CAP_KILL`, even root cannot signal a process that has changed its user. That change
  /// needed `CAP_SETUID`, with which this process can become the same user for a moment.
  @discardableResult
  static func send(_ signal: Int32, to pid: pid_t) -> Bool {
    if kill(pid, signal) == 0 || errno == ESRCH { return true }
    let ownUser = geteuid()
    guard let user = statusField("Uid", of: pid), seteuid(uid_t(user)) == 0 else {
      return kill(pid, signal) == 0 || errno == ESRCH
    }
    let isSent = kill(pid, signal) == 0 || errno == ESRCH
    seteuid(ownUser)
    // A change of user resets this to the system's default.
    _ = supervisor_prctl(PR_SET_DUMPABLE, 0)
    return isSent
  }

  /// Returns what the descendants do, or nil if /proc shows none. See proc_pid_stat(5).
  static func usage() -> Usage? {
    var usage = Usage()
    var ticks = 0
    for pid in descendants() {
      let fields = statFields("/proc/\(pid)")
      // `cminflt`, and then `utime`, `stime`, `cutime` and `cstime`.
      usage.processes.append("\(pid) \(fields.dropFirst(8).first ?? "")")
      ticks += fields.dropFirst(11).prefix(4).compactMap { Int($0) }.reduce(0, +)
      for thread in numbers(in: "/proc/\(pid)/task") where !usage.isBusy {
        usage.isBusy = ["R", "D"].contains(statFields("/proc/\(pid)/task/\(thread)").first)
      }
    }
    usage.cpuTime = .seconds(ticks) / sysconf(Int32(_SC_CLK_TCK))
    return usage.processes.isEmpty ? nil : usage
  }

  private static func hasLiveChildren() -> Bool {
    while true {
      let pid = waitpid(-1, nil, WNOHANG)
      if pid <= 0 { return pid == 0 }
    }
  }

  /// Parents come before their children.
  private static func descendants() -> [pid_t] {
    // The numbers in another PID namespace's /proc would name the wrong processes.
    var link = [CChar](repeating: 0, count: 16)
    guard readlink("/proc/self", &link, link.count - 1) > 0, atoi(link) == getpid() else {
      return []
    }

    var children: [pid_t: [pid_t]] = [:]
    for pid in numbers(in: "/proc") {
      guard let parent = statusField("PPid", of: pid) else { continue }
      children[pid_t(parent), default: []].append(pid)
    }
    var found: [pid_t] = []
    var pending = [getpid()]
    while let parent = pending.popLast() {
      let next = children.removeValue(forKey: parent) ?? []
      found += next
      pending += next
    }
    return found
  }

  /// The IDs of the processes or threads in a directory of /proc.
  private static func numbers(in path: String) -> [pid_t] {
    guard let directory = opendir(path) else { return [] }
    defer { closedir(directory) }
    var found: [pid_t] = []
    while let entry = readdir(directory) {
      let number = withUnsafePointer(to: &entry.pointee.d_name.0) { atoi($0) }
      if number > 0 { found.append(number) }
    }
    return found
  }

  /// The first number of a line near the start of `/proc/PID/status`.
  private static func statusField(_ name: String, of pid: pid_t) -> Int? {
    let text = start(of: "/proc/\(pid)/status")
    let label = "\n\(name):"
    return text.withUnsafeBufferPointer { buffer in
      buffer.baseAddress.flatMap { strstr($0, label) }.map { atol($0 + label.utf8.count) }
    }
  }

  /// The fields of the file `stat` in a directory that follow the program's name, which can contain anything.
  private static func statFields(_ directory: String) -> [String] {
    let text = start(of: "\(directory)/stat").map(UInt8.init(bitPattern:))
    guard let end = text.lastIndex(of: UInt8(ascii: ")")) else { return [] }
    return text[(end + 1)...].split(separator: UInt8(ascii: " "))
      .map { String(decoding: $0, as: UTF8.self) }
  }

  /// The first bytes of a file as a C string, which is empty if the file cannot be read.
  private static func start(of path: String) -> [CChar] {
    var text = [CChar](repeating: 0, count: 512)
    let file = open(path, O_RDONLY)
    guard file >= 0 else { return text }
    defer { close(file) }
    _ = read(file, &text, text.count - 1)
    return text
  }
}
