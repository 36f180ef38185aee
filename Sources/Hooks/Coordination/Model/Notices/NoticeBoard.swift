/// Reads the webhook's notices from the store.
package protocol NoticeReader: Sendable {
  /// What the last response to any request said about the reader's own Pod. Nil if that request
  /// failed, or if this store tells only when it is asked.
  var lastReport: NoticeReport? { get }

  /// Returns whether a notice has been posted and has not expired. It may be a few seconds late,
  /// unless it is ``Notice/Kind/stranded`` or only a leader reads it.
  ///
  /// - Throws: ``StoreError`` if the store cannot tell before the deadline.
  func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool

  /// Like ``isPosted(_:deadline:)``, but any notice may be late, so that a cache can tell.
  func wasPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool
}

extension NoticeReader {
  package var lastReport: NoticeReport? { nil }

  package func wasPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool {
    try await isPosted(notice, deadline: deadline)
  }
}

/// Keeps the webhook's notices in the store.
package protocol NoticeBoard: NoticeReader {
  /// Posts a notice, or restarts its lifetime.
  ///
  /// - Throws: ``StoreError`` if the store does not respond before the deadline, or if the notice
  ///   expires just then.
  func post(_ notice: Notice, deadline: Duration) async throws(StoreError)
}
