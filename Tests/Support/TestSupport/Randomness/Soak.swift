import func Glibc.getenv

/// Whether the tests run at full size and check durations (`make soak`).
///
/// Tests with crowds, random input or many repetitions do as much as every run can afford. What
/// they find with more of it is found overnight, on a machine with nothing else to do.
package enum Soak {
  package static let isOn = getenv("SOAK") != nil

  /// How many rounds, clients or sessions a test has.
  package static func size(_ everyRun: Int, soaking: Int) -> Int { isOn ? soaking : everyRun }
}
