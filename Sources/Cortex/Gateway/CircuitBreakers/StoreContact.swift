/// Whether the store is worth asking: one that has failed is left alone for a moment, then somebody
/// tries it. Times are milliseconds.
struct StoreContact: Sendable {
  private let retryDelay: Int64
  private var lost: Int64?
  private var nextTry: Int64 = 0

  init(retryDelay: Duration = .seconds(1)) { self.retryDelay = max(retryDelay.milliseconds, 1) }

  /// Whether to ask now. While the store is away, that is for one in each delay.
  mutating func mayAsk(at now: Int64) -> Bool {
    guard lost != nil else { return true }
    guard now >= nextTry else { return false }
    nextTry = now + retryDelay
    return true
  }

  /// Returns whether it is lost from now on.
  mutating func failed(at now: Int64) -> Bool {
    nextTry = now + retryDelay
    guard lost == nil else { return false }
    lost = now
    return true
  }

  /// Returns whether it is back. An answer to what was asked before it failed is no news.
  mutating func answered(askedAt asked: Int64) -> Bool {
    guard let lost, asked >= lost else { return false }
    self.lost = nil
    return true
  }
}
