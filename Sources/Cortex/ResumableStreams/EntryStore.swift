package import ServiceLifecycle

/// Where the sealed entries of streams lie until they expire.
///
/// Each stream has one writer, on whichever replica, and any number of readers on any replica that
/// shares the store. Entries are numbered from one without gaps. A store may forget the oldest ones
/// of a stream, never one in the middle.
package protocol EntryStore: Service {
  /// Begins a stream. Does not wait for anything; what is appended is stored as soon as can be.
  func open(_ name: StreamName, owner: OwnerTag) -> any EntrySink

  /// For a reader that stays: what it has yet to get, from behind `position` on, is the last that a
  /// full store gives up.
  ///
  /// - Returns: to be held until the reader leaves; nil if streams do not share a bound here.
  func pin(in name: StreamName, after position: UInt32) -> (any ReaderPin)?

  /// How many bytes any one reader that stays may leave for later, so that there is room for what
  /// all of them do. Less than that of a moment ago if others lag behind, down to zero: then a writer
  /// that can wait writes no event before its reader has the last one.
  var availableBytes: Int { get }

  /// The entries behind `position`, as many as fit in a page, and what is known of the writer.
  ///
  /// Counts as a sign that there is a reader.
  ///
  /// - Throws: ``ResumeError/gone`` if the stream is not known (any more) or the next entry is
  ///   forgotten, ``ResumeError/wrongOwner``, ``ResumeError/unavailable(_:)`` or
  ///   ``ResumeError/cancelled``.
  func read(
    _ name: StreamName, owner: OwnerTag, after position: UInt32
  ) async throws(ResumeError) -> EntryPage

  /// Waits until there is perhaps an entry behind `position`, or until `deadline` on the store's
  /// clock.
  ///
  /// - Throws: ``ResumeError/cancelled``, nothing else.
  func wait(
    for name: StreamName, after position: UInt32, until deadline: Duration
  ) async throws(ResumeError)

  /// What the deadlines of ``wait(for:after:until:)`` are counted in.
  var clock: any StreamClock { get }

  var limits: BufferLimits { get }

  var statistics: BufferStatistics { get }
}

/// A reader that is there, until nobody holds this any more.
package protocol ReaderPin: AnyObject, Sendable {
  /// The reader has everything up to this number.
  func move(to position: UInt32)
}

/// The writer's end of a stream in a store. Nothing here waits or fails.
package protocol EntrySink: Sendable {
  /// Takes the next entry; the caller sees to it that entries come in the order of their numbers.
  /// If one is left out, those before it are forgotten.
  func append(_ entry: SealedEntry)

  /// The last entry was appended.
  func finish()

  /// Returns when the store has all of a stream that is finished, or has given it up, or is away, or
  /// the task is cancelled.
  func waitUntilStored() async

  /// How long ago the last sign of a reader of the stored stream was, on any replica; since the
  /// beginning if there was none. May be late by ``EntryPage/Writer``'s interval of looking.
  var timeSinceReader: Duration { get }

  /// Behind which entry the stored stream was last read, on any replica; zero if it never was. A store
  /// that has to be asked for it is asked now, and a later call has its answer.
  func pollReaderPosition() -> UInt32
}

/// Some entries of a stream.
package struct EntryPage: Sendable {
  /// What is known of who writes.
  enum Writer: Sendable, Hashable {
    /// Look again at the latest after so long.
    case running(pollInterval: Duration)
    /// It did not say for its lease that it lives.
    case silent
    /// No entry will follow the last one stored.
    case ended
  }

  let entries: [SealedEntry]
  let writer: Writer
}
