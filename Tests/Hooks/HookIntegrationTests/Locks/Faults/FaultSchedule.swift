import TestSupport

import func Glibc.getenv

/// Of all schedules of this run: `FAULT_SEED`, or else a new one.
let faultSeed: UInt64 =
  getenv("FAULT_SEED").flatMap { UInt64(String(cString: $0)) } ?? .random(in: 0 ... .max)

/// What fails next, where and for how long, drawn from a seed: the same seed gives the same schedule,
/// whatever comes of it.
struct FaultSchedule<Fault: Sendable>: Sendable {
  struct Step: Sendable {
    let fault: Fault
    /// Until then nothing new happens.
    let pause: Duration
    /// Whom it hits, counted from the first and around.
    let victim: Int
    /// From 0 to 1: how long it lasts, of what it may.
    let length: Double
  }

  /// Who comes more than once is likelier.
  private let faults: [Fault]
  private let pauses: ClosedRange<Int>
  private var random: SeededRandom

  /// - Parameter pauses: in milliseconds.
  init(_ faults: [Fault], pauses: ClosedRange<Int>, seed: UInt64) {
    self.faults = faults
    self.pauses = pauses
    random = SeededRandom(seed: seed)
  }

  mutating func next() -> Step {
    Step(
      fault: faults[Int.random(in: faults.indices, using: &random)],
      pause: .milliseconds(Int.random(in: pauses, using: &random)),
      victim: Int.random(in: 0..<1000, using: &random),
      length: Double.random(in: 0...1, using: &random))
  }
}

extension Array {
  /// The element at a place that is counted around; nil only if there is none.
  func around(_ place: Int) -> Element? { isEmpty ? nil : self[place % count] }
}
