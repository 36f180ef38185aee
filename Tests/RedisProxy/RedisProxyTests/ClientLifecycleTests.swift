import Testing

@testable import RedisProxy

@Suite struct ClientLifecycleTests {
  @Test(arguments: [ClientLifecycle.EndOfInput.proxyShutdown, .halfClosed])
  func closesAfterTheLastCommandAndReply(reason: ClientLifecycle.EndOfInput) {
    var lifecycle = ClientLifecycle()
    #expect(lifecycle.nextAction(outstandingReplies: 0, isStreaming: false) == .wait)
    lifecycle.endInput(reason)
    #expect(lifecycle.nextAction(outstandingReplies: 1, isStreaming: false) == .wait)
    #expect(lifecycle.nextAction(outstandingReplies: 0, isStreaming: false) == .close)
    lifecycle.needsInput = false
    #expect(lifecycle.nextAction(outstandingReplies: 0, isStreaming: false) == .wait)
  }

  @Test func aStreamedCommandSurvivesAShutdownButNotAHalfClose() {
    var lifecycle = ClientLifecycle()
    lifecycle.endInput(.proxyShutdown)
    #expect(lifecycle.shouldRead(isStreaming: true))
    #expect(!lifecycle.shouldRead(isStreaming: false))
    #expect(lifecycle.nextAction(outstandingReplies: 1, isStreaming: true) == .wait)
    lifecycle.endInput(.halfClosed)
    #expect(lifecycle.nextAction(outstandingReplies: 2, isStreaming: true) == .wait)
    #expect(lifecycle.nextAction(outstandingReplies: 1, isStreaming: true) == .close)
  }

  @Test func theStateNeverMovesBack() {
    var lifecycle = ClientLifecycle()
    lifecycle.discardInput()
    lifecycle.endInput(.halfClosed)
    #expect(!lifecycle.acceptsInput)
    lifecycle.channelClosed()
    lifecycle.beginClosing()
    lifecycle.discardInput()
    #expect(lifecycle.isClosed)
  }
}
