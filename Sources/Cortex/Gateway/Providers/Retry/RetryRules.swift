/// When and how often calls are made again.
package struct RetryRules: Sendable, Hashable {
  /// Attempts of one call, the first included.
  package var maximumAttempts = 3
  /// The wait after the first attempt is at most this, and doubles from attempt to attempt.
  package var firstDelay = Duration.milliseconds(250)
  /// The longest that waits grow to.
  package var longestDelay = Duration.seconds(8)
  /// A server that wants to be left alone for longer is not tried again: the client is told instead.
  package var longestRetryAfter = Duration.seconds(10)
  /// So many retries for each call, all in all.
  package var retriesPerCall = 0.1
  /// And so many a second besides, so that a process with few calls has some.
  package var retriesPerSecond = 0.5
  /// Retries that can be saved up, and that a process starts with.
  package var savedRetries = 10.0

  package init() {}

  /// What is wrong with the settings, for an operator; empty if all is well.
  package var faults: [String] {
    var faults: [String] = []
    func check(_ isFine: Bool, _ fault: String) { if !isFine { faults.append(fault) } }
    check(maximumAttempts >= 1, "a call needs at least one attempt")
    check(firstDelay >= .zero, "the first delay of retries must not be negative")
    check(longestDelay >= firstDelay, "the longest delay of retries must not be below the first")
    check(longestRetryAfter >= .zero, "the longest Retry-After must not be negative")
    for (name, number) in [
      ("retries per call", retriesPerCall), ("retries per second", retriesPerSecond),
      ("saved retries", savedRetries),
    ] {
      check(number >= 0 && number.isFinite, "\(name) must be a number that is not negative")
    }
    return faults
  }
}
