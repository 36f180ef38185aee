import CLinux
import Glibc

/// Reports the names that any process on this machine adds to directories or removes from them.
///
/// The kernel queues an event before the call that caused it returns, so ``drain(_:)`` reports
/// every change that has been acknowledged. See https://man7.org/linux/man-pages/man7/inotify.7.html.
struct DirectoryWatcher: Sendable {
  enum Event {
    case changed(watch: Int32, DirectoryIndex.Change)
    /// Changes of any directory may be missing, as after the kernel's queue was full.
    case lost
  }

  private static let additions = UInt32(IN_CREATE | IN_MOVED_TO)
  private static let removals = UInt32(IN_DELETE | IN_MOVED_FROM)

  private let queue: Descriptor

  /// Whether a directory is on a local file system. inotify misses the changes that reach NFS or FUSE
  /// through another mount.
  static func seesAllChanges(of directory: Descriptor) -> Bool {
    linux_storage_of(directory.rawValue) != linux_storage_other
  }

  /// Returns nil if the user has no inotify instance left.
  init?() {
    let descriptor = inotify_init1(O_NONBLOCK | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    queue = Descriptor(owning: descriptor)
  }

  /// Returns the number that the directory's events have, or nil if it cannot be watched.
  func watch(_ directory: Descriptor) -> Int32? {
    let watch = inotify_add_watch(
      queue.rawValue, "/proc/self/fd/\(directory.rawValue)", Self.additions | Self.removals)
    return watch >= 0 ? watch : nil
  }

  func remove(_ watch: Int32) { _ = inotify_rm_watch(queue.rawValue, watch) }

  /// Calls `body` with each queued event, in order.
  func drain(_ body: (Event) -> Void) {
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 16 << 10, alignment: 8)
    defer { buffer.deallocate() }
    while true {
      let count = read(queue.rawValue, buffer.baseAddress, buffer.count)
      guard count > 0 else {
        if errno != EAGAIN { body(.lost) }
        return
      }
      var offset = 0
      while offset < count {
        let header = buffer.loadUnaligned(fromByteOffset: offset, as: Header.self)
        let start = offset + MemoryLayout<Header>.size
        offset = start + Int(header.nameLength)
        let name = UnsafeRawBufferPointer(rebasing: buffer[start..<offset].prefix { $0 != 0 })
        if header.mask & UInt32(IN_Q_OVERFLOW) != 0 { body(.lost) }
        guard let entry = DirectoryEntry(relative: name) else { continue }
        let exists = header.mask & Self.additions != 0
        body(.changed(watch: header.watch, .init(entry: entry, exists: exists)))
      }
    }
  }

  /// The fixed part of `struct inotify_event`.
  private typealias Header = (watch: Int32, mask: UInt32, cookie: UInt32, nameLength: UInt32)
}
