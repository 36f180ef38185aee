package import Core
package import ServiceLifecycle

/// Buffers streamed responses in memory or Redis, so that clients can reconnect and resume them.
///
/// A stream has one writer and any number of readers, on any replica that shares the store. Its
/// *entries* (events and an end marker) are numbered from 1 without gaps, and a reader's
/// *position* is the last number it has received. A store evicts only a stream's oldest entries.
package protocol EntryStore: Service {
  /// Creates a stream without blocking. Entries may be stored asynchronously.
  ///
  /// - Parameter stream: Names the stream and its owner, and encrypts what leaves the process.
  func open(_ stream: StreamCipher) -> any EntrySink

  /// Pins the entries after `position`, so that a full store evicts them last.
  ///
  /// - Returns: A pin to hold while reading, or nil if streams share no size limit in this store.
  func pin(in name: StreamName, after position: UInt32) -> (any ReaderPin)?

  /// Returns one page of entries after `position`, and records reader activity.
  ///
  /// - Throws: ``ResumeError/gone`` if the stream is unknown or the next entry was evicted; also
  ///   ``ResumeError/wrongOwner``, ``ResumeError/unreadable``, ``ResumeError/unavailable(_:)`` and
  ///   ``ResumeError/cancelled``.
  func read(_ stream: StreamCipher, after position: UInt32) async throws(ResumeError) -> EntryPage

  /// Waits for an entry after `position`, or until `deadline`. May return spuriously.
  ///
  /// - Throws: Only ``ResumeError/cancelled``.
  func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration
  ) async throws(ResumeError)

  /// The clock for deadlines.
  var clock: any TimeSource { get }

  var statistics: BufferStatistics { get }
}

/// Protects a reader's unread entries from eviction until the pin is released.
package protocol ReaderPin: AnyObject, Sendable {
  /// Records that the reader has received all entries up to `position`.
  func move(to position: UInt32)
}

/// The write side of a stream in a store. Writes never block or fail.
package protocol EntrySink: Sendable {
  /// Appends an entry. Numbers must ascend; a gap evicts all earlier entries.
  func append(_ entry: Entry)

  /// Marks the stream as complete.
  func finish()

  /// Waits until a finished stream is stored or dropped, the store fails, `limit` has passed, or the
  /// task is cancelled.
  func waitUntilStored(within limit: Duration) async

  /// The time since the last read on any replica, or since the stream began. May be stale by the
  /// readers' poll interval.
  var timeSinceReader: Duration { get }

  /// Returns the position of the last read on any replica, or 0. A remote store returns a cached
  /// value and starts a refresh.
  func pollReaderPosition() -> UInt32
}

/// The result of one read: consecutive entries and the writer's status.
package struct EntryPage: Sendable {
  enum Writer: Sendable, Hashable {
    /// The writer is alive. Read again within `pollInterval`.
    case running(pollInterval: Duration)
    /// The writer has stopped sending heartbeats, so its replica may have died.
    case leaseExpired
    /// No entry will follow the last one stored.
    case ended
  }

  let entries: [Entry]
  let writer: Writer
}
