package import LLMProtocols

/// How a request has ended: what a ``UsageTracker`` charges and reports.
package struct RequestOutcome: Sendable {
  /// The tokens of the whole request, including all rounds; `nil` if nothing was generated.
  package var usage: UsageMeter.Reading?
  /// When the first part of the response was ready, as an instant of `SystemTime`.
  package var firstToken: Duration?
  /// The first error, which has caused any later ones; `nil` if the response is complete.
  package private(set) var failure: (any Error)?

  package init(usage: UsageMeter.Reading? = nil) { self.usage = usage }

  /// Records why the request has failed, unless an earlier cause is known.
  package mutating func recordFailure(_ error: any Error) { failure = failure ?? error }
}
