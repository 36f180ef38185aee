import Testing

@testable import RedisCommands
@testable import RedisProxy

@Suite struct PinningStateMachineTests {
  private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

  private func pinned(_ pin: PinningStateMachine.Pin) -> PinningStateMachine {
    var session = PinningStateMachine()
    session.pinned(pin)
    session.sent(.plain, blocks: false)
    return session
  }

  @Test func statelessCommandsUseSharedConnections() {
    let session = PinningStateMachine()
    #expect(session.nextAction(.plain, outstanding: 7) == .sendShared)
    #expect(session.nextAction(.transaction(.exec), outstanding: 7) == .sendShared)
    #expect(session.nextAction(.optionallyBlocking, outstanding: 0) == .sendShared)
  }

  @Test(arguments: [
    (CommandKind.blocking, PinningStateMachine.Pin.once), (.waitForReplicas, .once),
    (.transaction(.multi), .transaction), (.transaction(.watch), .transaction),
    (.changesMode, .tunnel),
  ])
  func statefulCommandsPinAfterAllReplies(
    kind: CommandKind, pin: PinningStateMachine.Pin
  ) {
    let session = PinningStateMachine()
    #expect(session.nextAction(kind, outstanding: 1) == .waitForReplies)
    #expect(session.nextAction(kind, outstanding: 0) == .pin(pin))
  }

  @Test func largeAndBlockingCommandsPinOnce() {
    let session = PinningStateMachine()
    #expect(session.nextAction(.plain, isLarge: true, outstanding: 0) == .pin(.once))
    #expect(session.nextAction(.optionallyBlocking, blocks: true, outstanding: 0) == .pin(.once))
  }

  @Test(arguments: [
    CommandKind.plain, .script, .optionallyBlocking, .transaction(.exec), .transaction(.discard),
    .transaction(.unwatch), .transaction(.multi), .changesMode, .replication, .session(.hello),
    .httpRequest,
  ])
  func anIncompleteCommandNeverUsesASharedConnection(kind: CommandKind) {
    for outstanding in 0...1 {
      #expect(
        PinningStateMachine().nextAction(kind, isLarge: true, outstanding: outstanding)
          != .sendShared)
    }
  }

  @Test func aCommandQueuedInATransactionDoesNotBlock() {
    var session = pinned(.transaction)
    #expect(session.wouldBlock(.blocking, blocks: false))
    session.sent(.transaction(.multi), blocks: false)
    #expect(!session.wouldBlock(.blocking, blocks: false))
    session.sent(.blocking, blocks: false)
    #expect(!session.isBlocked)
    session.sent(.transaction(.exec), blocks: false)
    session.sent(.blocking, blocks: false)
    #expect(session.isBlocked)
    session.allRepliesReceived()
    #expect(!session.isBlocked)
  }

  @Test func theCommandThatCausedThePinUsesTheConnection() {
    var session = PinningStateMachine()
    session.pinned(.once)
    #expect(session.nextAction(.blocking, outstanding: 0) == .sendDedicated)
    session.sent(.blocking, blocks: false)
    #expect(session.nextAction(.plain, outstanding: 1) == .waitForReplies)
    #expect(session.nextAction(.plain, outstanding: 0) == .unpin)
  }

  @Test func aTransactionKeepsItsConnectionUntilItsReplyHasCome() {
    var session = pinned(.transaction)
    #expect(session.nextAction(.plain, outstanding: 1) == .sendDedicated)
    session.receive(
      bytes("+OK\r\n").span, isError: false, to: .multi)
    #expect(session.nextAction(.plain, outstanding: 0) == .sendDedicated)
    #expect(session.nextAction(.transaction(.exec), outstanding: 0) == .sendDedicated)
    #expect(session.nextAction(.plain, outstanding: 1) == .sendDedicated)
    session.receive(
      bytes("*0\r\n").span, isError: false, to: .exec)
    #expect(session.nextAction(.plain, outstanding: 0) == .unpin)
  }

  @Test func aSessionCommandInATransactionStartsATunnel() {
    var session = pinned(.transaction)
    session.receive(
      bytes("+OK\r\n").span, isError: false, to: .multi)
    #expect(session.nextAction(.session(.select), outstanding: 1) == .waitForReplies)
    #expect(session.nextAction(.session(.select), outstanding: 0) == .repin(.tunnel))
    #expect(session.nextAction(.changesMode, outstanding: 0) == .repin(.tunnel))
    #expect(session.nextAction(.session(.reset), outstanding: 0) == .handleLocally(.reset))
    session.repinned(.tunnel)
    #expect(session.nextAction(.replication, outstanding: 0) == .sendDedicated)
  }

  @Test(arguments: [
    ("-EXECABORT Transaction discarded\r\n", true), ("*-1\r\n", true), ("_\r\n", true),
    ("-ERR EXEC without MULTI\r\n", false), ("-NOAUTH x\r\n", false), ("-LOADING x\r\n", false),
  ])
  func onlyAReplyThatProvesItEndsATransaction(reply: String, isOver: Bool) {
    var transaction = TransactionState()
    transaction.receive(
      bytes("+OK\r\n").span, isError: false, to: .watch)
    transaction.receive(
      bytes("+OK\r\n").span, isError: false, to: .multi)
    transaction.receive(
      bytes(reply).span, isError: reply.hasPrefix("-"), to: .exec)
    #expect(transaction.isOver == isOver)
  }

  @Test func unwatchWithinATransactionClearsNothingYet() {
    var transaction = TransactionState()
    transaction.receive(
      bytes("+OK\r\n").span, isError: false, to: .watch)
    transaction.receive(
      bytes("+QUEUED\r\n").span, isError: false, to: .unwatch)
    #expect(!transaction.isOver)
    transaction.receive(
      bytes("+OK\r\n").span, isError: false, to: .unwatch)
    #expect(transaction.isOver)
  }

  @Test func aMultiThatFailedOpensNothing() {
    var transaction = TransactionState()
    transaction.receive(
      bytes("-ERR wrong number of arguments\r\n").span, isError: true, to: .multi)
    #expect(transaction.isOver)
  }

  @Test func replicationIsRefusedEverywhereButInATunnel() {
    #expect(PinningStateMachine().nextAction(.replication, outstanding: 0) == .refuseReplication)
    #expect(pinned(.transaction).nextAction(.replication, outstanding: 1) == .refuseReplication)
  }
}
