import CSupervisor
import Glibc
import GrantFile

/// Lets one process sleep until the grant changes. Create it before the grant is first read.
///
/// The kernel sends ``signal`` after each change in the directory (dnotify; see `F_NOTIFY` in
/// fcntl(2)). inotify would use up the node's 128 instances per user, which applications need too.
/// If the kernel lacks dnotify, the process polls.
struct GrantWatch {
  /// Unlike the default, `SIGIO`, this does no harm if it is ever forwarded to the application.
  static let signal = SIGURG

  /// What Glibc defines only with `_GNU_SOURCE`: `F_SETSIG`, `F_NOTIFY`, and `DN_MULTISHOT` with
  /// `DN_MODIFY`, `DN_CREATE`, `DN_DELETE`, `DN_RENAME` and `DN_ATTRIB`.
  private static let setSignal: Int32 = 10
  private static let notify: Int32 = 1026
  private static let events = Int32(bitPattern: 0x8000_003e)

  private let signals: Signals
  private let longestSleep: Duration

  /// The watch lasts until the process exits.
  init(_ directory: SupervisorDirectory, signals: Signals) {
    self.signals = signals
    let descriptor = open(directory.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    let isWatching =
      fcntl(descriptor, Self.setSignal, Self.signal) == 0
      && fcntl(descriptor, Self.notify, Self.events) == 0
    longestSleep = isWatching ? .seconds(60) : .milliseconds(50)
  }

  /// Waits until the grant may have changed, a signal is pending or a descriptor is readable.
  ///
  /// - Parameter instant: When to return at the latest, as an instant of `LocalGrant.now`.
  func wait(orFor descriptors: [Int32] = [], until instant: Duration?) {
    let latest = LocalGrant.now + longestSleep
    var requests = ([signals.descriptor] + descriptors).map(Self.request)
    // Unlike the timeout of `poll`, this timer counts the time in which the machine is suspended.
    let timer = timerfd_create(CLOCK_BOOTTIME, Int32(TFD_CLOEXEC))
    defer { close(timer) }
    let (seconds, attoseconds) = min(instant ?? latest, latest).components
    var setting = itimerspec()
    setting.it_value = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
    let isSet = timerfd_settime(timer, Int32(TFD_TIMER_ABSTIME), &setting, nil) == 0
    if isSet { requests.append(Self.request(timer)) }
    poll(&requests, nfds_t(requests.count), isSet ? -1 : 10)
  }

  private static func request(_ descriptor: Int32) -> pollfd {
    pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
  }
}
