import HTTPServer
import LLMProtocols
import Testing

@testable import Gateway

@Suite struct StreamBreakTests {
  @Test(arguments: [
    (ErrorObject.brokenStream, StreamBreak.providerBrokeOff),
    (.stalledStream, .providerTimedOut), (.reported, .providerFailed),
    (.unreadableStream, .providerMalformed), (APIError.stopping.error, .gatewayStopping),
    (ErrorObject("Too many rounds.", type: "server_error"), .other),
  ])
  func whatTheClientIsToldHasACause(failure: ErrorObject, cause: StreamBreak) {
    #expect(StreamBreak(failure) == cause)
    #expect(StreamBreak(APIError(status: 502, failure)) == cause)
  }

  @Test func whoLeavesIsNoFaultOfTheProvider() {
    #expect(StreamBreak(CancellationError()) == .clientLeft)
    #expect(StreamBreak(HTTPFault.closed) == .clientLeft)
    #expect(StreamBreak(HTTPFault.wrongLength) == .other)
  }

  /// What an agent says when its provider is away.
  @Test func providersOfAgentsCountAlike() {
    #expect(StreamBreak(APIError.gatewayTimeout("It did not answer.")) == .providerTimedOut)
    #expect(StreamBreak(APIError.badGateway("It ended.")) == .providerBrokeOff)
  }
}
