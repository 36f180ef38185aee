import TestSupport

import func Glibc.getenv

/// The seed for all schedules in this run: `FAULT_SEED`, or a random one.
let faultSeed: UInt64 =
  getenv("FAULT_SEED").flatMap { UInt64(String(cString: $0)) } ?? .random(in: 0 ... .max)

/// What fails next, where and for how long. The same seed gives the same schedule.
///
/// A normal run has each kind of fault once, in random order. A soak run draws faults for ten minutes.
struct FaultSchedule<Fault: CaseIterable & Sendable>: Sendable {
  struct Step: Sendable {
    let fault: Fault
    /// The delay before the fault.
    let pause: Duration
    /// The target's index, modulo the number of targets.
    let victim: Int
    /// The fault's duration, as a fraction of its maximum.
    let length: Double
  }

  /// What a soak run draws from. A fault that is listed more than once is likelier.
  private let weighted: [Fault]
  /// The faults that remain in a normal run.
  private var remaining: [Fault]
  private let end = ContinuousClock.now + .seconds(600)
  private let pauses: ClosedRange<Int>
  private var random: SeededRandom

  /// - Parameter pauses: in milliseconds.
  init(soaking weighted: [Fault], pauses: ClosedRange<Int>, seed: UInt64) {
    var random = SeededRandom(seed: seed)
    self.weighted = weighted
    self.pauses = pauses
    remaining = Fault.allCases.shuffled(using: &random)
    self.random = random
  }

  /// Returns the next step, or nil at the end of the schedule.
  mutating func next() -> Step? {
    if Soak.isOn, ContinuousClock.now >= end { return nil }
    guard let fault = Soak.isOn ? weighted.randomElement(using: &random) : remaining.popLast()
    else { return nil }
    return Step(
      fault: fault,
      pause: .milliseconds(Int.random(in: pauses, using: &random)),
      victim: Int.random(in: 0..<1000, using: &random),
      length: Double.random(in: 0...1, using: &random))
  }
}

extension Array {
  /// The element at an index modulo the count; `nil` if the collection is empty.
  func wrapping(_ index: Int) -> Element? { isEmpty ? nil : self[index % count] }
}
