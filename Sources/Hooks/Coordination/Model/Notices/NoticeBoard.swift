/// Reads the webhook's notices from the store.
package protocol NoticeReader: Sendable {
  /// Returns whether a notice has been posted and has not expired. It may be a few seconds late.
  ///
  /// - Throws: ``StoreError`` if the store cannot tell before the deadline.
  func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool
}

/// Keeps the webhook's notices in the store.
package protocol NoticeBoard: NoticeReader {
  /// Posts a notice, or restarts its lifetime. If it expires just then, the next call posts it.
  ///
  /// - Throws: ``StoreError`` if the store does not respond before the deadline.
  func post(_ notice: Notice, deadline: Duration) async throws(StoreError)
}
