import Coordination
import NIOHTTP1

/// An error response of the store API.
struct StoreAPIError: Error, Sendable {
  /// The raw value is the `outcome` metric label.
  enum Kind: String, Sendable {
    case invalid, unauthenticated, forbidden, throttled, unavailable
  }

  let kind: Kind
  let message: String

  init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// Keeps only the reasons, because the client wraps them in a `StoreError` of its own.
  init(_ error: StoreError) {
    if case .namespaceFull = error.kind {
      self.init(.throttled, "\(error)")
      return
    }
    let reasons = error.failures.map { "\($0.address): \($0.reason)" }
    self.init(.unavailable, reasons.isEmpty ? "\(error)" : reasons.joined(separator: "; "))
  }

  var status: HTTPResponseStatus {
    switch kind {
    case .invalid: .badRequest
    case .unauthenticated: .unauthorized
    case .forbidden: .forbidden
    case .throttled: .tooManyRequests
    case .unavailable: .serviceUnavailable
    }
  }
}
