import CSupervisor
import Glibc

/// Blocks all signals and receives them through a descriptor instead. After a fork, each process
/// receives its own.
struct Signals {
  /// A signal that was received.
  struct Delivery {
    let number: Int32
    let isFromKernel: Bool

    var isAboutChild: Bool { number == SIGCHLD && isFromKernel }

    /// Whether a container runtime or a user may mean this to stop the container. An image can
    /// choose any stop signal; Apache's is `SIGWINCH`, which a resized terminal also sends.
    var isStopRequest: Bool {
      switch number {
      case SIGCHLD, SIGCONT, SIGPIPE, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG: false
      case SIGWINCH: !isFromKernel
      default: true
      }
    }
  }

  /// Readable while a signal is pending.
  let descriptor: Int32
  private let inheritedChildHandler: sig_t?

  init() throws(Failure) {
    var all = sigset_t()
    sigfillset(&all)
    sigprocmask(SIG_SETMASK, &all, nil)
    // If SIGCHLD were ignored, the kernel would discard exit statuses.
    inheritedChildHandler = signal(SIGCHLD, SIG_DFL)
    descriptor = signalfd(-1, &all, Int32(SFD_CLOEXEC | SFD_NONBLOCK))
    guard descriptor >= 0 else { throw .cannot("receive signals") }
  }

  /// Returns a bounded number of signals, so that a flood cannot delay a deadline. Those of a
  /// ``GrantWatch`` are dropped, so read the grant after this.
  func takePending() -> [Delivery] {
    var deliveries: [Delivery] = []
    var info = signalfd_siginfo()
    while deliveries.count < 16, read(descriptor, &info, MemoryLayout.size(ofValue: info)) > 0 {
      deliveries.append(Delivery(number: Int32(info.ssi_signo), isFromKernel: info.ssi_code > 0))
    }
    return deliveries.filter { $0.number != GrantWatch.signal || !$0.isFromKernel }
  }

  /// Undoes ``init()`` in a process that is about to execute the application.
  func restore() {
    signal(SIGCHLD, inheritedChildHandler)
    var none = sigset_t()
    sigprocmask(SIG_SETMASK, &none, nil)
  }

  static func discardPending(_ number: Int32) {
    var set = sigset_t()
    sigaddset(&set, number)
    var immediately = timespec()
    sigtimedwait(&set, nil, &immediately)
  }

  // MARK: - Names

  private static let realTime: ClosedRange<Int32> = 34...64
  private static let numbers: KeyValuePairs<String, Int32> = [
    "ABRT": SIGABRT, "ALRM": SIGALRM, "BUS": SIGBUS, "CHLD": SIGCHLD, "CLD": SIGCHLD,
    "CONT": SIGCONT, "FPE": SIGFPE, "HUP": SIGHUP, "ILL": SIGILL, "INT": SIGINT, "IO": SIGIO,
    "IOT": SIGABRT, "KILL": SIGKILL, "PIPE": SIGPIPE, "POLL": SIGIO, "PROF": SIGPROF,
    "PWR": SIGPWR, "QUIT": SIGQUIT, "SEGV": SIGSEGV, "STKFLT": SIGSTKFLT, "STOP": SIGSTOP,
    "SYS": SIGSYS, "TERM": SIGTERM, "TRAP": SIGTRAP, "TSTP": SIGTSTP, "TTIN": SIGTTIN,
    "TTOU": SIGTTOU, "URG": SIGURG, "USR1": SIGUSR1, "USR2": SIGUSR2, "VTALRM": SIGVTALRM,
    "WINCH": SIGWINCH, "XCPU": SIGXCPU, "XFSZ": SIGXFSZ,
  ]

  /// Parses the forms of an image's `STOPSIGNAL`: `3`, `SIGQUIT`, `quit` or `SIGRTMIN+3`.
  static func number(of text: String) -> Int32? {
    if let number = Int32(text) { return (1...realTime.upperBound).contains(number) ? number : nil }
    var name = text.uppercased()
    if name.hasPrefix("SIG") { name.removeFirst(3) }
    return numbers.first { $0.key == name }?.value
      ?? realTime.first { number in
        let (above, below) = (number - realTime.lowerBound, realTime.upperBound - number)
        return name == (above == 0 ? "RTMIN" : "RTMIN+\(above)")
          || name == (below == 0 ? "RTMAX" : "RTMAX-\(below)")
      }
  }
}
