/// Whether a Pod had the ``Notice`` that it is past its deletion deadline.
package struct OverdueReport: Sendable, Equatable {
  package let isOverdue: Bool
  /// When that was asked, on the Pod's clock.
  package let time: Duration

  package init(isOverdue: Bool, time: Duration) {
    self.isOverdue = isOverdue
    self.time = time
  }
}
