/// Decides on which connection a client's command goes, and when.
///
/// A client shares connections with others until a command leaves something behind: then it gets
/// one of its own, for as long as that lasts. Commands change connections only when all replies
/// have come, so that they run in the order in which they were sent. It decides again and again
/// about the same command until that can go: a decision keeps nothing but what it says.
struct PinningStateMachine {
  enum Pin: Hashable {
    case none
    /// For one command: one that blocks, or one that is too long to wait for.
    case once
    /// Until `EXEC`, `DISCARD` or `UNWATCH` has cleared the connection.
    case transaction
    /// For the rest of the client's life; bytes pass both ways unread.
    case tunnel
  }

  enum Action: Hashable {
    /// To a connection that others use too. Never a command that is not complete.
    case sendShared
    /// To the client's own connection.
    case sendDedicated
    /// Not before all replies to earlier commands have come.
    case waitForReplies
    /// A connection of its own first.
    case pin(Pin)
    /// The client's connection changes what it is for.
    case repin(Pin)
    /// Back to shared connections: its own is as clean as it came.
    case unpin
    /// The proxy answers.
    case handleLocally(SessionCommand)
    case refuseReplication
    /// What no client of Redis sends: the connection ends.
    case disconnect
  }

  private(set) var pin = Pin.none
  private(set) var transaction = TransactionState()
  /// The command that asked for the connection has not gone yet.
  private(set) var isNewlyPinned = false
  /// A command is under way that may wait for what other clients do.
  private(set) var isBlocked = false
  /// What goes to its own connection is queued there: `MULTI` was sent, and its end was not.
  private(set) var isQueueing = false

  /// Whether the dedicated connection is clean once all replies have arrived.
  var leavesNoState: Bool { pin == .transaction ? transaction.isOver : pin != .tunnel }

  /// - Parameters:
  ///   - blocks: whether it has the argument that makes it wait.
  ///   - isLong: whether it is too long to be kept until it is complete.
  ///   - outstanding: replies to earlier commands that have not come.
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
    // Without a transaction they have nothing to end, and leave nothing behind.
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
    // What it does to a transaction is the server's affair: from here on the connection is the
    // client's alone.
    case .session, .changesMode: return outstanding > 0 ? .waitForReplies : .repin(.tunnel)
    case .httpRequest: return outstanding > 0 ? .waitForReplies : .disconnect
    }
  }

  /// The client has got a connection of its own, or loses it.
  mutating func pinned(_ pin: Pin) {
    self = PinningStateMachine()
    self.pin = pin
    isNewlyPinned = pin != .none
  }

  /// Whether a command would wait for what other clients do.
  func wouldBlock(_ kind: CommandKind, blocks: Bool) -> Bool {
    guard !isQueueing else { return false }
    return switch kind {
    case .blocking, .waitForReplicas: true
    case .optionallyBlocking: blocks
    default: false
    }
  }

  /// A command goes to its own connection.
  mutating func sent(_ kind: CommandKind, blocks: Bool) {
    isNewlyPinned = false
    if wouldBlock(kind, blocks: blocks) { isBlocked = true }
    switch kind {
    case .transaction(.multi): isQueueing = true
    case .transaction(.exec), .transaction(.discard): isQueueing = false
    default: break
    }
  }

  /// All replies have come.
  mutating func allRepliesReceived() {
    isBlocked = false
    isQueueing = transaction.isOpen
  }

  /// Its own connection goes on for another purpose.
  mutating func repinned(_ pin: Pin) { self.pin = pin }

  mutating func receive(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand) {
    transaction.receive(reply, isError: isError, to: command)
  }
}
