/// What a number of simulations have exercised.
// Confined to the scheduler's thread.
final class Statistics: CustomStringConvertible, @unchecked Sendable {
  /// From this many seeds on, a branch that has never run counts as out of reach.
  static let longRun = 100

  var seeds = 0
  var branches: [Branch: Int] = [:]
  /// The faults that were injected. A trap that no message sprang does not count.
  var faults = 0
  /// The messages that some of these faults delayed, repeated or dropped.
  var affectedMessages = 0
  var applicationStarts = 0
  var simulatedTime = Duration.zero
  var realTime = Duration.zero

  var description: String {
    "\(seeds) seeds, \(faults) faults, \(affectedMessages) affected messages,"
      + " \(applicationStarts) application starts, \(simulatedTime.components.seconds) s simulated"
      + " at \(Int(simulatedTime / realTime)) times real time"
  }
}
