import LLMProtocols

/// Where the events of an answer come from.
protocol AnswerSource: Sendable {
  /// What it has cost so far.
  var spent: UsageMeter.Reading { get }

  /// Returns when the answer is over, told to the client as whole or as broken. Nobody wants the rest
  /// of it when the task is cancelled.
  ///
  /// - Parameter settle: runs when all is there, before the client gets the last of it.
  /// - Returns: why the answer broke off; nil: it is whole.
  /// - Throws: `APIError` if it broke off before anything was sent; what the sink throws; and
  ///   `CancellationError`.
  mutating func run(
    to sink: inout some EventSink, settle: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError?
}
