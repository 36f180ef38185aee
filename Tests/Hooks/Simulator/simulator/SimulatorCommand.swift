import ArgumentParser
import FoundationEssentials
import Glibc

/// The `simulator` program.
@main
struct SimulatorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "simulator",
    abstract:
      "Runs the hooks' protocols under faults, in virtual time, and checks their invariants.")

  // Read by the handler of a crash. There is one thread.
  nonisolated(unsafe) private static var currentSeed: UInt64 = 0

  @Option(help: "The first seed. The following ones are consecutive.")
  var seed: UInt64

  @Option(help: "The number of seeds. The default is one, or no limit with --seconds.")
  var count: Int?

  @Option(help: "Starts no further seed after this much real time.")
  var seconds: Int?

  @Option(help: "Runs only seeds of this hook or store, or of both, as in lock/redis.")
  var only = ""

  @Flag(help: "Prints every event and message.")
  var trace = false

  @Flag(help: "Goes on after a failure, and prints one line for each.")
  var keepGoing = false

  private var kinds: [Scenario.Kind] {
    Scenario.Kind.all.filter { ["", "\($0)", "\($0.hook)", "\($0.store)"].contains(only) }
  }

  func validate() throws {
    guard kinds.isEmpty else { return }
    let all = Scenario.Kind.all.map(\.description).joined(separator: ", ")
    throw ValidationError("--only must be one of \(all), or one half of these")
  }

  func run() throws {
    Self.prepareProcess()
    let statistics = Dictionary(uniqueKeysWithValues: kinds.map { ($0, Statistics()) })
    let end = seconds.map { ContinuousClock.now + .seconds($0) }
    var left = count ?? (end == nil ? 1 : .max)
    var hasFailed = false
    for seed in sequence(first: seed, next: { $0 &+ 1 }) {
      guard left > 0, end.map({ .now < $0 }) ?? true, keepGoing || !hasFailed else { break }
      guard let statistics = statistics[.of(seed: seed)] else { continue }
      left -= 1
      if try !check(seed, statistics) { hasFailed = true }
    }
    // The speed differs from run to run, so it is no part of a trace.
    for kind in kinds where !trace {
      guard let statistics = statistics[kind], statistics.seeds > 0 else { continue }
      if !summarize(statistics, of: kind) { hasFailed = true }
    }
    if hasFailed { throw ExitCode.failure }
  }

  /// Returns false if a long run has missed a branch.
  private func summarize(_ statistics: Statistics, of kind: Scenario.Kind) -> Bool {
    let branches = Branch.allCases.filter { $0.isPossible(in: kind) }
    let counts = branches.map { "\($0) \(statistics.branches[$0, default: 0])" }
    print("\(kind): \(statistics)\n  \(counts.joined(separator: ", "))")
    let missed = branches.filter { statistics.branches[$0] == nil }
    guard statistics.seeds >= Statistics.longRun, !missed.isEmpty else { return true }
    for branch in missed { print("FAILED \(kind): no seed reached \"\(branch.rawValue)\"") }
    return false
  }

  /// Returns whether all invariants held.
  private func check(_ seed: UInt64, _ statistics: Statistics) throws -> Bool {
    let outcome = try Self.simulate(seed, trace ? .messages : .nothing, statistics)
    if trace {
      print((["seed \(seed): \(outcome.scenario)"] + outcome.timeline).joined(separator: "\n"))
    }
    guard let violation = outcome.violation else { return true }
    print("FAILED seed \(seed): \(outcome.scenario): \(violation)")
    if trace || keepGoing { return false }
    let replay = try Self.simulate(seed, .events, Statistics())
    print(Timeline.excerpt(of: replay.timeline, about: violation).joined(separator: "\n"))
    if replay.violation != violation {
      print("The seed did not repeat, which is a bug of the simulator.")
    }
    print("To see every message: make simulate SEED=\(seed)")
    return false
  }

  private static func simulate(
    _ seed: UInt64, _ detail: Timeline.Detail, _ statistics: Statistics
  ) throws -> Simulation.Outcome {
    currentSeed = seed
    let files = FileManager.default
    let directory = URL(filePath: "/dev/shm/simulator-\(getpid())")
    try files.createDirectory(at: directory, withIntermediateDirectories: false)
    defer { try? files.removeItem(at: directory) }
    let start = ContinuousClock.now
    let outcome = Simulation.run(seed: seed, detail: detail, directory: directory, statistics)
    statistics.realTime += .now - start
    let threads = try files.contentsOfDirectory(atPath: "/proc/self/task").count
    precondition(threads == 1, "a thread was started, as by a sleep on the real clock")
    return outcome
  }

  private static func prepareProcess() {
    // Otherwise the order of a dictionary depends on its address. The runtime reads this at its
    // start.
    if getenv("SWIFT_DETERMINISTIC_HASHING") == nil {
      setenv("SWIFT_DETERMINISTIC_HASHING", "1", 1)
      setenv("SWIFT_BACKTRACE", "enable=no", 0)
      execv("/proc/self/exe", CommandLine.unsafeArgv)
      fatalError("the simulator cannot restart itself")
    }
    _ = SidecarProgram.tls
    for number in [SIGILL, SIGTRAP, SIGABRT, SIGSEGV] {
      signal(number) { number in
        print("FAILED seed \(Self.currentSeed): the simulation crashed with signal \(number)")
        fflush(nil)
        signal(number, SIG_DFL)
      }
    }
  }
}
