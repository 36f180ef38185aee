/// Limits on parsing one scrape response.
package struct ExpositionLimits: Hashable, Sendable {
  /// The maximum number of metric families. A family whose samples are not adjacent counts
  /// repeatedly.
  package var families = 200_000
  package var samples = 4_000_000
  package var labelsPerSample = 256
  /// The longest name of a metric or a label, in bytes.
  package var nameBytes = 4096
  /// The deadline for parsing, or nil for none.
  package var deadline: ContinuousClock.Instant?

  package init() {}

  /// Throws if the deadline has passed or the task is cancelled. Parsers call this periodically.
  func checkDeadline() throws(ExpositionError) {
    if Task.isCancelled { throw .deadlineExceeded }
    if let deadline, ContinuousClock.now > deadline { throw .deadlineExceeded }
  }
}
