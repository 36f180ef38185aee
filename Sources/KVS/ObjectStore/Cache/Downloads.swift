import Core
import Synchronization

/// The keys that are being copied from the origin, each by one request.
final class Downloads: Sendable {
  private struct Download {
    let start: Duration
    let hasEnded = Observed(false)
    /// Whether the key has changed since the download began.
    var isStale = false
  }

  /// How long after its start other readers wait for a download. They get no bytes meanwhile.
  private static let waitTimeout = Duration.seconds(1)

  private let directory: CacheDirectory
  private let clock: any TimeSource
  private let running = Mutex<[ObjectKey: Download]>([:])

  init(to directory: CacheDirectory, clock: any TimeSource) {
    self.directory = directory
    self.clock = clock
  }

  func contains(_ key: ObjectKey) -> Bool { running.withLock { $0[key] != nil } }

  /// Registers a download, which the caller must end. Returns false if one is running.
  func begin(_ key: ObjectKey) -> Bool {
    running.withLock { running in
      if running[key] != nil { return false }
      running[key] = Download(start: clock.now)
      return true
    }
  }

  /// Returns when a key's download has ended, or has turned out to be slow.
  func wait(for key: ObjectKey) async {
    guard let download = running.withLock({ $0[key] }) else { return }
    _ = try? await clock.withDeadline(download.start + Self.waitTimeout) {
      try await download.hasEnded.first { $0 ? true : nil }
    }
  }

  /// Notes that a key may have changed, so that a running download leaves no copy.
  func invalidate(_ key: ObjectKey) { running.withLock { $0[key]?.isStale = true } }

  func invalidate(below prefix: String) {
    for key in running.withLock({ Array($0.keys) }) where key.text.utf8.starts(with: prefix.utf8) {
      invalidate(key)
    }
  }

  func end(_ key: ObjectKey) async {
    var download = running.withLock { $0[key]?.isStale == true ? nil : $0.removeValue(forKey: key) }
    if download == nil {
      await directory.remove(key)
      download = running.withLock { $0.removeValue(forKey: key) }
    }
    download?.hasEnded.update { $0 = true }
  }
}
