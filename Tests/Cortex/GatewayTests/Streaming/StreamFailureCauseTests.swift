import HTTPServer
import LLMProtocols
import Testing

@testable import Gateway

@Suite struct StreamFailureCauseTests {
  @Test(arguments: [
    (ErrorObject.truncatedStream, StreamFailureCause.providerDisconnected),
    (.stalledStream, .providerTimedOut), (.reported, .providerFailed),
    (.malformedStream, .providerMalformed), (APIError.stopping.error, .gatewayStopping),
    (ErrorObject("Too many rounds.", type: "server_error"), .other),
  ])
  func whatTheClientIsToldHasACause(failure: ErrorObject, cause: StreamFailureCause) {
    #expect(StreamFailureCause(failure) == cause)
    #expect(StreamFailureCause(APIError(status: 502, failure)) == cause)
  }

  @Test func whoLeavesIsNoFaultOfTheProvider() {
    #expect(StreamFailureCause(CancellationError()) == .clientDisconnected)
    #expect(StreamFailureCause(HTTPFault.closed) == .clientDisconnected)
    #expect(StreamFailureCause(HTTPFault.wrongLength) == .other)
  }

  /// What an agent says when its provider is away.
  @Test func providersOfAgentsCountAlike() {
    #expect(StreamFailureCause(APIError.gatewayTimeout("It did not answer.")) == .providerTimedOut)
    #expect(StreamFailureCause(APIError.badGateway("It ended.")) == .providerDisconnected)
  }
}
