import Coordination
import Glibc

/// Tells a restarted sidecar that the application was allowed to start. It is a file, usually in
/// `/dev/shm`, which survives container restarts and is deleted with the Pod.
///
/// The file contains the time at which the lock counts as lost, in `CLOCK_BOOTTIME` nanoseconds.
/// That clock is safe to use because a Pod's `/dev/shm` does not survive a reboot.
struct SharedMemoryMarker: StartMarker {
  private static let digits = 20

  private let path: String
  private let time: any MonotonicTime

  /// - Parameter name: A file name that is unique to the Pod and the lock.
  init(directory: String, name: String, time: any MonotonicTime) {
    path = "\(directory)/\(name)"
    self.time = time
  }

  func read() -> Duration? {
    let file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: Self.digits)
    guard Glibc.read(file, &bytes, Self.digits) == Self.digits,
      let instant = Int64(String(decoding: bytes, as: UTF8.self))
    else {
      // The file exists but is corrupt. Assume a running application and an expired lease.
      return time.now
    }
    return time.now + .nanoseconds(instant) - Self.sinceBoot
  }

  func write(giveUpAt: Duration) {
    let (seconds, attoseconds) = (Self.sinceBoot + giveUpAt - time.now).components
    let text = String(seconds * 1_000_000_000 + attoseconds / 1_000_000_000)
    let padded = String(repeating: "0", count: max(Self.digits - text.utf8.count, 0)) + text
    let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
    guard file >= 0 else { return }
    defer { close(file) }
    // A single fixed-length write, so that a reader sees either the old or the new value.
    _ = pwrite(file, padded, Self.digits, 0)
  }

  func erase() { unlink(path) }

  private static var sinceBoot: Duration {
    var now = timespec()
    clock_gettime(CLOCK_BOOTTIME, &now)
    return .seconds(now.tv_sec) + .nanoseconds(now.tv_nsec)
  }
}
