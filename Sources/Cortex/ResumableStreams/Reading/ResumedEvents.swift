/// One event of a resumed stream.
package struct StoredEvent: Sendable, Hashable {
  /// The ID that the event was first sent with.
  package let id: String
  package let payload: [UInt8]
}

/// The remaining events of a stream, in order and without gaps.
///
/// Pages are fetched on demand, so a stalled client holds one page (``BufferLimits/pageBytes``).
/// Cancellation throws ``ResumeError/cancelled``.
package struct ResumedEvents: AsyncSequence, Sendable {
  package typealias Element = StoredEvent
  package typealias Failure = ResumeError

  let cursor: StreamCursor

  package func makeAsyncIterator() -> Iterator { Iterator(cursor: cursor) }

  package struct Iterator: AsyncIteratorProtocol {
    package typealias Element = StoredEvent
    package typealias Failure = ResumeError

    fileprivate var cursor: StreamCursor

    package mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(ResumeError) -> StoredEvent? {
      try await cursor.next()
    }
  }
}
