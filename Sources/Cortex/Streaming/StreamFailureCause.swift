import HTTPServer
import LLMProtocols

/// Why a streamed response did not complete. The raw values are metric labels.
enum StreamFailureCause: String, CaseIterable, Sendable {
  case clientDisconnected = "client_left"
  case providerDisconnected = "provider_broke_off"
  case providerTimedOut = "provider_timed_out"
  /// The provider sent an error event.
  case providerFailed = "provider_failed"
  case providerMalformed = "provider_malformed"
  case gatewayStopping = "gateway_stopping"
  case other

  /// - Parameter failure: The error that was, or would have been, sent to the client.
  init(_ failure: ErrorObject) {
    self =
      switch failure {
      case .providerError, .providerRejectedRequest: .providerFailed
      case .malformedStream: .providerMalformed
      case APIError.stopping.error: .gatewayStopping
      // Compare codes, because an agent's provider failures have other messages.
      case _ where failure.code == ErrorObject.stalledStream.code: .providerTimedOut
      case _ where failure.code == ErrorObject.truncatedStream.code: .providerDisconnected
      default: .other
      }
  }

  init(_ error: any Error) {
    self =
      switch error {
      case is CancellationError, HTTPServerError.closed: .clientDisconnected
      case let error as APIError: StreamFailureCause(error.error)
      default: .other
      }
  }
}
