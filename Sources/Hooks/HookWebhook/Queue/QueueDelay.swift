import Core

/// Why an entry of the queue has been passed over, and when it may try again.
struct QueueDelay: Sendable {
  private static let backoff = Backoff(.seconds(10) ... .seconds(300))

  /// Where it got stuck, or nil if the API server has refused to change it.
  let stage: Contender.Stage?
  /// A sentence or two for its owner.
  let note: String
  /// When it lost its place, in Unix milliseconds. A first refusal takes no place, so that a short loss of
  /// the webhook's rights keeps the order.
  let failedAt: Int?
  let retryAt: Duration
  private let count: Int

  init(at stage: Contender.Stage?, note: String, after last: QueueDelay?, _ view: KeyView) {
    self.stage = stage
    self.note = note
    failedAt = stage == nil && last == nil ? nil : view.unixMilliseconds
    count = last.map { $0.count + 1 } ?? 0
    retryAt = view.now + Self.backoff.baseDelay(forRetry: count)
  }
}
