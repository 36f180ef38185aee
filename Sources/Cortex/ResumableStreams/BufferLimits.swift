/// How much of streamed answers is kept, and how long.
package struct BufferLimits: Sendable, Hashable {
  /// `SSE_BUFFER_TTL_SECONDS`: how long a stream is kept after its end.
  package var timeToLive = Duration.seconds(300)
  /// `SSE_BUFFER_MAX_BYTES`: what all streams in memory may take, or, before Redis, all that Redis
  /// has not confirmed yet.
  package var totalBytes = 64 << 20
  /// What one stream may take. When it has more, its oldest events go.
  package var streamBytes = 1 << 20
  /// How many events of one stream are kept.
  package var streamEvents = 65_536
  /// What a reader fetches at once, if the next event alone is not more. A slow listener costs no
  /// more memory than this, twice.
  package var pageBytes = 16 << 10
  /// How many events a reader fetches at once.
  package var pageEvents = 64

  package init() {}
}

/// What buffers are doing, for metrics.
package struct BufferStatistics: Sendable, Hashable {
  /// Streams that this process writes and has not finished.
  package var openStreams = 0
  /// In memory: what is kept. Before Redis: what it has not confirmed yet.
  package var bytes = 0
  /// How long the oldest event has been waiting to be stored.
  package var lag = Duration.zero
  /// Events that were given up before their time: too many for the limits, or the store was away.
  package var lostEvents = 0
  /// Readers that wait for the next event of a stream.
  package var waitingReaders = 0

  package init() {}
}
