import CLinux
import Dispatch
import Synchronization

/// Lets an event loop use configuration files and credentials, even if their disk hangs.
///
/// What the kernel has cached is used directly. All else runs on another thread, for which the caller
/// waits only briefly, and not at all while an earlier call for the path hangs. The first call for a
/// path, which is normally at startup, waits as long as it takes.
package final class DiskGuard: Sendable {
  private struct Path {
    var storage: linux_storage
    var isHanging = false
  }

  /// The wait is counted in steps, so that a pause of the whole process does not end it.
  private static let steps = 5
  private static let step = DispatchTimeInterval.milliseconds(50)

  private let paths = Mutex<[String: Path]>([:])

  package init() {}

  /// Runs `body`, which may block, or returns nil if that takes too long.
  package func run<Value: Sendable>(_ path: String, _ body: @escaping @Sendable () -> Value)
    -> Value?
  {
    if path.hasPrefix("/proc/") { return body() }
    guard let known = paths.withLock({ $0[path] }) else {
      let storage = linux_storage_at(path)
      paths.withLock { $0[path] = Path(storage: storage) }
      return body()
    }
    if known.storage == linux_storage_memory { return body() }
    if known.storage == linux_storage_local, linux_is_cached(path) { return body() }
    if known.isHanging { return nil }
    let result = Mutex<Value?>(nil)
    let hasEnded = DispatchSemaphore(value: 0)
    DispatchQueue(label: "file").async { [self] in
      let value = body()
      let storage = linux_storage_at(path)
      paths.withLock { paths in
        result.withLock { $0 = value }
        paths[path] = Path(storage: storage)
      }
      hasEnded.signal()
    }
    for _ in 0..<Self.steps {
      if hasEnded.wait(timeout: .now() + Self.step) == .success { break }
    }
    return paths.withLock { paths in
      let value = result.withLock { $0 }
      paths[path]?.isHanging = value == nil
      return value
    }
  }
}
