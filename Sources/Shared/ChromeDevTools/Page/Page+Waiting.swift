import NIOCore

extension Page {
  /// Waits until no more than so many requests have been under way for a while. Those that are
  /// meant to last (event streams, WebSockets) do not count.
  ///
  /// - Parameters:
  ///   - requests: 2 and the like let pages be that keep asking for news.
  ///   - quiet: the while.
  ///   - limit: for all of it.
  /// - Returns: false if it did not become so quiet within the limit.
  @discardableResult
  package func waitForNetworkIdle(
    requests: Int = 0, quiet: Duration = .milliseconds(500), limit: Duration = .seconds(10)
  ) async throws(CDPError) -> Bool {
    let end = NIODeadline.now() + TimeAmount(limit)
    while true {
      guard try await comes(by: end, { $0.requests.count <= requests }) else { return false }
      let quietEnd = NIODeadline.now() + TimeAmount(quiet)
      guard quietEnd <= end else {
        _ = try await comes(by: end) { _ in false }
        return false
      }
      if try await !comes(by: quietEnd, { $0.requests.count > requests }) { return true }
    }
  }

  /// Whether it happens in time.
  private func comes(
    by deadline: NIODeadline, _ condition: @escaping @Sendable (PageActivity) -> Bool
  ) async throws(CDPError) -> Bool {
    do throws(CDPError) {
      try await monitor.first(until: deadline, on: client.eventLoop, "waiting for requests") {
        condition($0) ? () : nil
      }
      return true
    } catch  where error.kind == .timedOut {
      return false
    }
  }
}
