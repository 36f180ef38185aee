/// The fields of a request's log line that inner layers fill in.
struct AccessLogEntry {
  /// The status of the last response that was begun, if any.
  var status: Int?
  /// The ID of an API key that was not accepted.
  var refusedKey: String?
  /// Why the caller was not accepted.
  var refusal: String?
  var provider: String?
  /// The provider's `x-request-id`, which its support asks for.
  var providerRequestID: String?
  var ignoredFields: String?
  var failure: String?
  /// Whether the client disconnected before the response was complete.
  var clientDisconnected = false
  /// Whether the gateway closed the connection, because the caller had lost the right to the response.
  var isRevoked = false
}
