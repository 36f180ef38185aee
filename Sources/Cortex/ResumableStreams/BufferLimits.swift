/// Size and retention limits of the buffer that lets clients resume streamed responses.
package struct BufferLimits: Sendable, Hashable {
  /// `SSE_BUFFER_TTL_SECONDS`: how long a stream is kept after its end.
  package var timeToLive = Duration.seconds(300)
  /// `SSE_BUFFER_MAX_BYTES`: the limit for all streams in memory, or for all events that Redis has
  /// not confirmed yet.
  package var totalBytes = 64 << 20
  /// The size limit of one stream. Its oldest events are evicted first.
  package var streamBytes = 1 << 20
  /// How many events of one stream are kept.
  package var streamEvents = 65_536
  /// The size limit of one read, which returns at least one event. A resumed client holds at most
  /// two pages.
  package var pageBytes = 16 << 10
  /// How many events a reader fetches at once.
  package var pageEvents = 64

  package init() {}
}

/// A snapshot of that buffer (in memory or Redis), for metrics.
package struct BufferStatistics: Sendable, Hashable {
  /// Streams that this process writes and has not finished.
  package var openStreams = 0
  /// Bytes stored in memory, or not yet confirmed by Redis.
  package var bytes = 0
  /// How long the oldest event has been waiting to be stored.
  package var lag = Duration.zero
  /// Events dropped early because of a limit or a store outage.
  package var lostEvents = 0
  /// Readers that wait for the next event of a stream.
  package var waitingReaders = 0

  package init() {}
}
