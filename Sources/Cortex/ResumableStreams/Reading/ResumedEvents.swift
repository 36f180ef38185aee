/// One event of a resumed stream.
package struct StoredEvent: Sendable, Hashable {
  /// The same that it had when it was first sent.
  package let id: String
  package let payload: [UInt8]
}

/// The rest of a stream, in order and without gaps.
///
/// Nothing is fetched before it is asked for: a listener that does not read costs one page
/// (``BufferLimits/pageBytes``). Cancelling the task ends it with ``ResumeError/cancelled``.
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
