package import LLMProtocols

/// The ways in which a provider's stream can fail.
extension ErrorObject {
  /// The provider sent something that is not a valid event.
  package static let malformedStream =
    APIError.badGateway("The provider sent a malformed event.").error

  /// The body ended before the final event.
  package static let truncatedStream =
    APIError.badGateway("The provider's response was truncated.").error

  /// The provider sent an error event.
  static let providerError = APIError.badGateway("The provider reported an error.").error

  /// The provider sent an error event that blames the request.
  static let providerRejectedRequest = ErrorObject(
    "The provider refused the request.", type: "invalid_request_error")

  /// The idle timeout expired.
  static let stalledStream = APIError.gatewayTimeout("The provider's response stalled.").error
}

extension APIError {
  /// Wraps a stream failure with the HTTP status that applies if nothing was sent yet.
  package init(_ failure: ErrorObject) {
    let status =
      switch failure.code {
      case APIError.stopping.error.code: APIError.stopping.status
      case ErrorObject.stalledStream.code: 504
      default: failure.isClientError ? 400 : 502
      }
    self.init(status: status, failure)
  }
}
