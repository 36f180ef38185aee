import HTTPServer
import LLMProtocols
import Testing

@testable import Streaming

@Suite struct StreamFailureCauseTests {
  @Test(arguments: [
    (ErrorObject.truncatedStream, StreamFailureCause.providerDisconnected),
    (.stalledStream, .providerTimedOut), (.providerError, .providerFailed),
    (.malformedStream, .providerMalformed), (APIError.stopping.error, .gatewayStopping),
    (ErrorObject("Too many rounds.", type: "server_error"), .other),
  ])
  func mapsErrorsToCauses(failure: ErrorObject, cause: StreamFailureCause) {
    #expect(StreamFailureCause(failure) == cause)
    #expect(StreamFailureCause(APIError(status: 502, failure)) == cause)
  }

  @Test func clientDisconnectIsNotAProviderFailure() {
    #expect(StreamFailureCause(CancellationError()) == .clientDisconnected)
    #expect(StreamFailureCause(HTTPServerError.closed) == .clientDisconnected)
    #expect(StreamFailureCause(HTTPServerError.lengthMismatch) == .other)
  }

  /// The errors that an agent throws when its provider is unavailable.
  @Test func mapsAnAgentsProviderErrors() {
    #expect(StreamFailureCause(APIError.gatewayTimeout("It did not answer.")) == .providerTimedOut)
    #expect(StreamFailureCause(APIError.badGateway("It ended.")) == .providerDisconnected)
  }
}
