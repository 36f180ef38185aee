/// Reads the webhook's notices from the store.
package protocol NoticeReader: Sendable {
  /// Whether the reader's own Pod is overdue, if the store has said so in its last response to any
  /// request. Otherwise nil, and ``isPosted(_:deadline:)`` must ask.
  var reportedOverdue: Bool? { get }

  /// Returns whether a notice has been posted and has not expired. It may be a few seconds late.
  ///
  /// - Throws: ``StoreError`` if the store cannot tell before the deadline.
  func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool
}

extension NoticeReader {
  package var reportedOverdue: Bool? { nil }
}

/// Keeps the webhook's notices in the store.
package protocol NoticeBoard: NoticeReader {
  /// Posts a notice, or restarts its lifetime. If it expires just then, the next call posts it.
  ///
  /// - Throws: ``StoreError`` if the store does not respond before the deadline.
  func post(_ notice: Notice, deadline: Duration) async throws(StoreError)
}
