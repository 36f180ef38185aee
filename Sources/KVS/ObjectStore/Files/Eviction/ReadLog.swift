import Core
import Glibc
import Synchronization

/// Passes reads on to the modification times of files, without making readers depend on the disk.
///
/// A single read waits briefly for its time to be written, so that all processes see it. The reads
/// that follow it are collected, and wait for nothing.
final class ReadLog: Sendable {
  /// Further reads are not recorded while the disk hangs.
  private static let capacity = 10_000
  /// How long reads are collected, so that few of them wake a thread.
  private static let delayMicroseconds: UInt32 = 5000

  private let root: Descriptor
  private let pending = Mutex<(keys: [ObjectKey], isScheduled: Bool)>(([], false))
  /// Held while times are written, which keeps them in order.
  private let writing = Mutex(())

  /// - Parameter root: The directory of the values.
  init(root: Descriptor) { self.root = root }

  func add(_ key: ObjectKey) async {
    let wasScheduled = pending.withLock { pending in
      if pending.keys.count < Self.capacity { pending.keys.append(key) }
      return exchange(&pending.isScheduled, with: true)
    }
    if wasScheduled { return }
    try? await FileThreadPool.readTimes.run(timeout: .milliseconds(200)) { self.flush() }
    FileThreadPool.readTimes.submit { [self] in
      repeat {
        usleep(Self.delayMicroseconds)
        flush()
      } while pending.withLock({ pending in
        pending.isScheduled = !pending.keys.isEmpty
        return pending.isScheduled
      })
    }
  }

  /// Writes the times of all reads so far. Blocks.
  func flush() {
    writing.withLock { _ in
      for key in pending.withLock({ exchange(&$0.keys, with: []) }) {
        _ = utimensat(root.rawValue, ValuePath(key).text, FileUsage.currentTimes, 0)
      }
    }
  }
}
