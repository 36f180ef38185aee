import RedisCommands

/// The `WATCH` and `MULTI` state of a connection, derived from the server's replies.
struct TransactionState: Hashable {
  private(set) var isOpen = false
  private(set) var isWatching = false

  /// Whether the connection has no transaction state.
  var isOver: Bool { !isOpen && !isWatching }

  /// Updates the state from the reply to a transaction command.
  ///
  /// Only a reply that proves the state is gone clears it, because a connection with leftover state
  /// must not go to another client.
  ///
  /// - Parameters:
  ///   - reply: The last received part of the reply; all of it if it is a single line.
  ///   - isError: Whether the reply is an error.
  mutating func receive(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand) {
    switch command {
    case .multi: if !isError { isOpen = true }
    case .watch: if !isError && !isQueued(reply) { isWatching = true }
    case .unwatch: if !isError && !isQueued(reply) { isWatching = false }
    case .discard: if !isError { self = TransactionState() }
    case .exec:
      // `EXECABORT`, nil and an array all end it; `ERR EXEC without MULTI` ends nothing.
      if !isError || reply.starts(with: "-EXECABORT") { self = TransactionState() }
    }
  }

  private func isQueued(_ reply: Span<UInt8>) -> Bool { reply.starts(with: "+QUEUED") }
}
