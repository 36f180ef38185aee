import RedisCommands

/// Decides whether a command goes to a Redis connection that clients share, or to a dedicated one.
///
/// A client uses shared connections until a command blocks or leaves state on its connection. The
/// client is then pinned to a dedicated connection, which no other client uses, for as long as that
/// lasts. It changes connections only after all replies have arrived, so its commands run in order.
struct PinningStateMachine {
  /// Why a client has a dedicated connection.
  enum Pin: Hashable {
    case none
    /// For one command that blocks, must not queue (`SCRIPT KILL`) or is too large to buffer.
    case once
    /// Until `EXEC`, `DISCARD` or `UNWATCH` has cleared the connection.
    case transaction
    /// After `SUBSCRIBE` or `MONITOR`, until `RESET`. Replies are relayed, not matched to commands.
    case tunnel
  }

  enum Action: Hashable {
    /// Never returned for an incomplete command.
    case sendShared
    case sendDedicated
    /// Try again once all earlier commands have their replies.
    case waitForReplies
    /// Acquire a dedicated connection, then try again.
    case pin(Pin)
    /// Keep the dedicated connection for another purpose, then try again.
    case repin(Pin)
    /// Release the dedicated connection, which has no state left, then try again.
    case unpin
    /// The proxy replies itself.
    case handleLocally(SessionCommand)
    case refuseReplication
    /// The input is not from a Redis client.
    case disconnect
  }

  private(set) var pin = Pin.none
  private(set) var transaction = TransactionState()
  /// Whether the command that caused the pin has not been sent yet.
  private(set) var isNewlyPinned = false
  /// Whether a command in flight may block on what other clients do.
  private(set) var isBlocked = false
  /// Whether `MULTI` was sent without `EXEC` or `DISCARD`, so that the server queues commands.
  private(set) var isQueueing = false

  /// Whether the dedicated connection is clean once all replies have arrived.
  var leavesNoState: Bool { pin == .transaction ? transaction.isOver : pin != .tunnel }

  /// Returns what to do with the next command. It changes nothing, so it can be called again.
  ///
  /// - Parameters:
  ///   - blocks: Whether the command has the `BLOCK` argument.
  ///   - isLarge: Whether the command is too large to buffer.
  ///   - outstanding: The number of earlier commands without a reply.
  func nextAction(
    _ kind: CommandKind, blocks: Bool = false, isLarge: Bool = false, outstanding: Int
  ) -> Action {
    if isNewlyPinned { return .sendDedicated }
    switch pin {
    case .tunnel: return .sendDedicated
    case .none:
      return nextActionUnpinned(kind, blocks: blocks, isLarge: isLarge, outstanding: outstanding)
    case .once: return outstanding > 0 ? .waitForReplies : .unpin
    case .transaction:
      if outstanding == 0, transaction.isOver { return .unpin }
      return nextActionInTransaction(kind, outstanding: outstanding)
    }
  }

  private func nextActionUnpinned(
    _ kind: CommandKind, blocks: Bool, isLarge: Bool, outstanding: Int
  ) -> Action {
    let next: Action
    switch kind {
    case .plain where !isLarge, .script where !isLarge: return .sendShared
    case .optionallyBlocking where !isLarge && !blocks: return .sendShared
    // Outside a transaction these have nothing to end and leave no state.
    case .transaction(.exec) where !isLarge, .transaction(.discard) where !isLarge,
      .transaction(.unwatch) where !isLarge:
      return .sendShared
    case .plain, .script, .blocking, .optionallyBlocking, .waitForReplicas, .urgent, .clientAdmin,
      .transaction(.exec), .transaction(.discard), .transaction(.unwatch):
      next = .pin(.once)
    case .transaction: next = .pin(.transaction)
    case .changesMode: next = .pin(.tunnel)
    case .session(let command): next = .handleLocally(command)
    case .replication: next = .refuseReplication
    case .httpRequest: next = .disconnect
    }
    return outstanding > 0 ? .waitForReplies : next
  }

  private func nextActionInTransaction(_ kind: CommandKind, outstanding: Int) -> Action {
    switch kind {
    case .plain, .script, .blocking, .optionallyBlocking, .waitForReplicas, .urgent, .transaction:
      return .sendDedicated
    case .clientAdmin: return outstanding > 0 ? .waitForReplies : .sendDedicated
    case .replication: return .refuseReplication
    case .session(.quit), .session(.reset):
      guard outstanding == 0 else { return .waitForReplies }
      return kind == .session(.quit) ? .handleLocally(.quit) : .handleLocally(.reset)
    // Only the server knows the effect on the transaction, so the connection becomes a tunnel.
    case .session, .changesMode: return outstanding > 0 ? .waitForReplies : .repin(.tunnel)
    case .httpRequest: return outstanding > 0 ? .waitForReplies : .disconnect
    }
  }

  /// Records that the client has acquired a dedicated connection, or released it with `.none`.
  mutating func pinned(_ pin: Pin) {
    self = PinningStateMachine()
    self.pin = pin
    isNewlyPinned = pin != .none
  }

  /// Returns whether a command would block on what other clients do.
  func wouldBlock(_ kind: CommandKind, blocks: Bool) -> Bool {
    guard !isQueueing else { return false }
    return switch kind {
    case .blocking, .waitForReplicas: true
    case .optionallyBlocking: blocks
    default: false
    }
  }

  /// Records a command sent on the dedicated connection.
  mutating func sent(_ kind: CommandKind, blocks: Bool) {
    isNewlyPinned = false
    if wouldBlock(kind, blocks: blocks) { isBlocked = true }
    switch kind {
    case .transaction(.multi): isQueueing = true
    case .transaction(.exec), .transaction(.discard): isQueueing = false
    default: break
    }
  }

  mutating func allRepliesReceived() {
    isBlocked = false
    isQueueing = transaction.isOpen
  }

  mutating func repinned(_ pin: Pin) { self.pin = pin }

  mutating func receive(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand) {
    transaction.receive(reply, isError: isError, to: command)
  }
}
