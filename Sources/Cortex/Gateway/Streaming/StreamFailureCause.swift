import HTTPServer
import LLMProtocols

/// Why a streamed answer did not come to its end, for labels.
enum StreamFailureCause: String, CaseIterable, Sendable {
  /// The client has left and the answer with it, or nobody has come back for the rest.
  case clientDisconnected = "client_left"
  case providerDisconnected = "provider_broke_off"
  /// Nothing came from the provider for too long.
  case providerTimedOut = "provider_timed_out"
  /// The provider told an error in the middle of the answer.
  case providerFailed = "provider_failed"
  /// What came from the provider is no part of an answer.
  case providerMalformed = "provider_malformed"
  case gatewayStopping = "gateway_stopping"
  case other

  /// - Parameter failure: what the client was told, or would have been.
  init(_ failure: ErrorObject) {
    self =
      switch failure {
      case .reported, .refused: .providerFailed
      case .malformedStream: .providerMalformed
      case APIError.stopping.error: .gatewayStopping
      // An agent's provider is away in words of its own.
      case _ where failure.code == ErrorObject.stalledStream.code: .providerTimedOut
      case _ where failure.code == ErrorObject.truncatedStream.code: .providerDisconnected
      default: .other
      }
  }

  init(_ error: any Error) {
    self =
      switch error {
      case is CancellationError, HTTPFault.closed: .clientDisconnected
      case let error as APIError: StreamFailureCause(error.error)
      default: .other
      }
  }
}
