import NIOCore
import NIOEmbedded
import Testing

@testable import Redis

@Suite(.timeLimit(.minutes(2))) struct RedisChannelHandlerTests {
  @Test func repliesGoToTheirCommandsInOrder() async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      for name in ["A", "B", "C"] {
        await connection.start(RESPCommand(name), in: &group, recorder.completion(name))
      }
      #expect(try await connection.writtenSoFar() == wire("A", "B", "C"))
      try await connection.reply("+1\r\n+2")
      await recorder.wait(for: 1)
      try await connection.reply("\r\n$1\r\n3\r\n")
      await recorder.wait(for: 3)
      #expect(Set(recorder.all) == ["A = 1", "B = 2", "C = 3"])
      #expect(connection.dispatcher.pendingCount == 0)
    }
  }

  @Test func aPostedCommandWaitsForTheNextCommandCheckOrClose() async throws {
    let connection = try await FakeConnection.connected()
    let loop = connection.channel.testingEventLoop
    func post(_ name: String) async throws {
      try await loop.executeInContext {
        connection.dispatcher.post(RESPCommand(name), deadline: loop.now + .seconds(5))
      }
      await connection.runPendingTasks()
      #expect(try await connection.writtenSoFar() == "")
    }
    try await post("A")
    await connection.advance(CommandDispatcher.deadlineCheckInterval)
    #expect(try await connection.writtenSoFar() == wire("A"))

    let recorder = ReplyRecorder()
    try await post("B")
    try await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(RESPCommand("C"), in: &group, recorder.completion("C"))
      #expect(try await connection.nextWrite() == wire("B", "C"))
      try await connection.reply("+1\r\n+2\r\n+3\r\n")
      await recorder.wait(for: 1)
    }
    #expect(recorder.all == ["C = 3"])
    #expect(connection.dispatcher.pendingCount == 0)

    try await post("D")
    connection.dispatcher.close(connection.channel)
    await connection.runPendingTasks()
    #expect(try await connection.writtenSoFar() == wire("D"))
    #expect(!connection.channel.isActive)
  }

  @Test func commandsWaitForTheHandshakeAndAreBatched() async throws {
    let connection = try await FakeConnection()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      #expect(try await connection.nextWrite().hasPrefix("*4\r\n$5\r\nHELLO"))
      await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
      await connection.start(RESPCommand("B"), in: &group, recorder.completion("B"))
      #expect(try await connection.writtenSoFar() == "")
      try await connection.reply("%0\r\n")
      #expect(try await connection.nextWrite() == wire("A", "B"))
      try await connection.reply("+1\r\n+2\r\n")
      await recorder.wait(for: 2)
      #expect(Set(recorder.all) == ["A = 1", "B = 2"])
    }
  }

  @Test func aCommandThatExpiresUnsentIsNeverSent() async throws {
    let connection = try await FakeConnection()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      _ = try await connection.nextWrite()
      await connection.start(
        RESPCommand("A"), timeout: .milliseconds(100), in: &group, recorder.completion("A"))
      await connection.advance(.milliseconds(90))
      #expect(recorder.all.isEmpty)
      await connection.advance(.milliseconds(20))
      await recorder.wait(for: 1)
      #expect(recorder.all == ["A: timedOut"])
      #expect(connection.dispatcher.pendingCount == 0)
      try await connection.reply("%0\r\n")
      await connection.runPendingTasks()
      #expect(try await connection.writtenSoFar() == "")
    }
  }

  @Test func aLateReplyIsDiscarded() async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(
        RESPCommand("ACQUIRE"), timeout: .milliseconds(50), in: &group,
        recorder.completion("ACQUIRE"))
      await connection.advance(.milliseconds(70))
      await recorder.wait(for: 1)
      await connection.start(RESPCommand("RELEASE"), in: &group, recorder.completion("RELEASE"))
      #expect(try await connection.writtenSoFar() == wire("ACQUIRE", "RELEASE"))
      #expect(connection.dispatcher.pendingCount == 2)
      try await connection.reply("+acquired\r\n+released\r\n")
      await recorder.wait(for: 2)
      #expect(Set(recorder.all) == ["ACQUIRE: timedOut, sent", "RELEASE = released"])
      #expect(connection.channel.isActive)
      #expect(connection.dispatcher.pendingCount == 0)
    }
  }

  @Test func aCancelledCommandKeepsItsPlaceOnceSent() async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { outer in
      await withThrowingTaskGroup(of: Void.self) { group in
        await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
        group.cancelAll()
      }
      #expect(recorder.all == ["A: cancelled, sent"])
      await connection.start(RESPCommand("B"), in: &outer, recorder.completion("B"))
      try await connection.reply("+1\r\n+2\r\n")
      await recorder.wait(for: 2)
      #expect(recorder.all.last == "B = 2")
    }
  }

  @Test func aCommandCancelledUnsentIsNeverSent() async throws {
    let connection = try await FakeConnection()
    let recorder = ReplyRecorder()
    _ = try await connection.nextWrite()
    await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
      group.cancelAll()
    }
    #expect(recorder.all == ["A: cancelled"])
    try await connection.reply("%0\r\n")
    await connection.runPendingTasks()
    #expect(try await connection.writtenSoFar() == "")
    #expect(connection.dispatcher.pendingCount == 0)
  }

  @Test func aFullSocketKeepsCommandsInTheQueueWhereTheyCanExpire() async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      try await connection.setWritable(false)
      await connection.start(
        RESPCommand("A"), timeout: .milliseconds(50), in: &group, recorder.completion("A"))
      await connection.start(RESPCommand("B"), in: &group, recorder.completion("B"))
      #expect(try await connection.writtenSoFar() == "")
      await connection.advance(.milliseconds(70))
      await recorder.wait(for: 1)
      #expect(recorder.all == ["A: timedOut"])
      try await connection.setWritable(true)
      #expect(try await connection.nextWrite() == wire("B"))
      try await connection.reply("+1\r\n")
      await recorder.wait(for: 2)
    }
  }

  @Test func aWritabilityChangeDuringAWriteIsHandled() async throws {
    let connection = try await FakeConnection.connected()
    try await connection.addFirst { WritabilityEcho() }
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      try await connection.setWritable(false)
      // This is more than one write batch.
      let long = RESPArgument.bytes(ByteBuffer(repeating: 0x61, count: 70_000))
      for name in ["A", "B"] {
        await connection.start(RESPCommand(name, long), in: &group, recorder.completion(name))
      }
      try await connection.setWritable(true)
      for name in ["A", "B"] {
        #expect(try await connection.nextWrite().hasPrefix("*2\r\n$1\r\n\(name)\r\n$70000\r\n"))
      }
      try await connection.reply("+1\r\n+2\r\n")
      await recorder.wait(for: 2)
      #expect(Set(recorder.all) == ["A = 1", "B = 2"])
    }
  }

  @Test func aConnectionThatEndsDuringAWriteLosesOnlyThatWrite() async throws {
    let connection = try await FakeConnection.connected()
    try await connection.addFirst { CloseOnFlush() }
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      try await connection.setWritable(false)
      let long = RESPArgument.bytes(ByteBuffer(repeating: 0x61, count: 70_000))
      await connection.start(RESPCommand("A", long), in: &group, recorder.completion("A"))
      await connection.start(
        RESPCommand("B"), timeout: .milliseconds(50), in: &group, recorder.completion("B"))
      try await connection.setWritable(true)
      await recorder.wait(for: 1)
      #expect(recorder.all == ["A: connectionClosed, sent"])
      // The other command waits for the next connection, which never comes.
      await connection.advance(.milliseconds(70))
      await recorder.wait(for: 2)
      #expect(recorder.all.last == "B: timedOut")
      #expect(connection.dispatcher.pendingCount == 0)
    }
  }

  @Test func aConnectionThatStallsIsClosed() async throws {
    let connection = try await FakeConnection.connected { $0.stallTimeout = .seconds(10) }
    let recorder = ReplyRecorder()
    await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(
        RESPCommand("A"), timeout: .seconds(1), in: &group, recorder.completion("A"))
      await connection.start(
        RESPCommand("B"), timeout: .seconds(60), in: &group, recorder.completion("B"))
      await connection.advance(.milliseconds(9_990))
      #expect(connection.channel.isActive)
      await connection.advance(.milliseconds(50))
      await recorder.wait(for: 2)
      #expect(Set(recorder.all) == ["A: timedOut, sent", "B: connectionClosed, sent"])
      #expect(!connection.channel.isActive)
      #expect(connection.dispatcher.pendingCount == 0)
    }
  }

  @Test func newCommandsFailFastWhileAReplyIsOverdue() async throws {
    let connection = try await FakeConnection.connected {
      $0.unresponsiveTimeout = .milliseconds(100)
    }
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(
        RESPCommand("A"), timeout: .milliseconds(50), in: &group, recorder.completion("A"))
      await connection.advance(.milliseconds(60))
      await recorder.wait(for: 1)
      await connection.start(
        RESPCommand("B"), timeout: .seconds(60), in: &group, recorder.completion("B"))
      await connection.advance(.milliseconds(60))
      for name in ["C", "D"] {
        recorder.completion(name)(
          await connection.dispatcher.perform(RESPCommand(name), deadline: .distantFuture))
      }
      #expect(recorder.all == ["A: timedOut, sent", "C: notConnected", "D: notConnected"])
      // A's late reply shows that the server responds, and B is not overdue.
      try await connection.reply("+1\r\n")
      await connection.start(RESPCommand("E"), in: &group, recorder.completion("E"))
      try await connection.reply("+2\r\n+5\r\n")
      await recorder.wait(for: 5)
      #expect(Set(recorder.all.suffix(2)) == ["B = 2", "E = 5"])
      #expect(try await connection.writtenSoFar() == wire("A", "B", "E"))
      #expect(connection.dispatcher.pendingCount == 0)
    }
  }

  @Test func theServerStaysUnresponsiveWhileAnyReplyIsOverdue() async throws {
    let connection = try await FakeConnection.connected {
      $0.unresponsiveTimeout = .milliseconds(100)
    }
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      for name in ["A", "B"] {
        await connection.start(
          RESPCommand(name), timeout: .seconds(60), in: &group, recorder.completion(name))
      }
      await connection.advance(.milliseconds(120))
      try await connection.reply("+1\r\n")
      await recorder.wait(for: 1)
      recorder.completion("C")(
        await connection.dispatcher.perform(RESPCommand("C"), deadline: .distantFuture))
      #expect(recorder.all == ["A = 1", "C: notConnected"])
      try await connection.reply("+2\r\n")
      await connection.start(RESPCommand("D"), in: &group, recorder.completion("D"))
      try await connection.reply("+4\r\n")
      await recorder.wait(for: 4)
    }
  }

  @Test func theUnresponsiveStateOutlivesTheConnection() async throws {
    let connection = try await FakeConnection.connected {
      $0.unresponsiveTimeout = .milliseconds(100)
      $0.stallTimeout = .seconds(1)
    }
    let recorder = ReplyRecorder()
    await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
      await connection.advance(.milliseconds(1_050))
      await recorder.wait(for: 1)
      #expect(!connection.channel.isActive)
      // The command fails instead of waiting for the next connection.
      recorder.completion("B")(
        await connection.dispatcher.perform(RESPCommand("B"), deadline: .distantFuture))
      #expect(recorder.all == ["A: connectionClosed, sent", "B: notConnected"])
    }
  }

  @Test func pushMessagesAreNotReplies() async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
      try await connection.reply(">2\r\n+invalidate\r\n*0\r\n+1\r\n>1\r\n+x\r\n")
      await recorder.wait(for: 1)
      #expect(recorder.all == ["A = 1"])
      #expect(connection.channel.isActive)
    }
  }

  @Test(arguments: ["HTTP/1.1 400 Bad Request\r\n", "+1\r\n+nobody asked\r\n"])
  func anInvalidReplyClosesTheConnection(reply: String) async throws {
    let connection = try await FakeConnection.connected()
    let recorder = ReplyRecorder()
    try await withThrowingTaskGroup(of: Void.self) { group in
      await connection.start(RESPCommand("A"), in: &group, recorder.completion("A"))
      try await connection.reply(reply)
      await recorder.wait(for: 1)
      await connection.runPendingTasks()
      #expect(recorder.all == [reply.hasPrefix("+") ? "A = 1" : "A: protocolViolation, sent"])
      #expect(!connection.channel.isActive)
    }
  }

  @Test func anUnresponsiveServerFailsTheHandshake() async throws {
    let connection = try await FakeConnection { $0.connectTimeout = .seconds(1) }
    await connection.advance(.milliseconds(1_001))
    let error = await #expect(throws: RedisError.self) { _ = try await connection.ready.get() }
    #expect(error?.kind == .timedOut)
    #expect(error?.message.contains("HELLO") == true)
    #expect(!connection.channel.isActive)
  }

  @Test func aDisconnectFailsTheHandshake() async throws {
    let connection = try await FakeConnection()
    try await connection.channel.close().get()
    let error = await #expect(throws: RedisError.self) { _ = try await connection.ready.get() }
    #expect(error?.kind == .connectionClosed)
  }

  private func wire(_ names: String...) -> String {
    names.map { "*1\r\n$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
  }
}
