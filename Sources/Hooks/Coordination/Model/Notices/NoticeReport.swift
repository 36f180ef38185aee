/// Which notices a Pod had at one time.
package struct NoticeReport: Sendable, Equatable {
  /// Whether each kind was posted.
  package var isPosted: [Notice.Kind: Bool]
  /// When that was asked, on the Pod's clock.
  package let time: Duration

  package init(isPosted: [Notice.Kind: Bool], time: Duration) {
    self.isPosted = isPosted
    self.time = time
  }
}
