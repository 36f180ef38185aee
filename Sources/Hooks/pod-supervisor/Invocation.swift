import Glibc
import GrantFile

/// The parsed command line.
enum Invocation {
  case install(SupervisorDirectory)
  case prepare(triesNamespace: Bool)
  case pause(triesNamespace: Bool)
  case terminating(SupervisorDirectory)
  case run(Options)
  case exec(Options)

  private static let help = """
    runs a container's command only while its Pod holds a lock or permit

    pod-supervisor install DIR
      Copies this program into the directory that the sidecar shares.
    pod-supervisor prepare [--pid-namespace true]
      Exits with 0. That shows that the kubelet has the container's image and variables.
    pod-supervisor pause [--pid-namespace true]
      Runs until it gets a stop signal. That takes the place of the application in a placeholder.
      With the option, both first try to create a PID namespace, and exit with 1 if they cannot.
    pod-supervisor terminating DIR
      Tells the sidecar that the Pod is terminating, so that it leaves the wait queue.
    pod-supervisor run --directory DIR --container NAME [OPTION VALUE]... -- COMMAND...
      Waits for a valid grant and runs COMMAND. Kills it and exits with 42 when the grant ends.
      Exits with 44 if the sidecar could not see that COMMAND runs.
      --stop-signal SIGNAL        Sent before the kill; a name or a number. Default: SIGTERM.
      --termination-log PATH      Default: /dev/termination-log.
      --probe http|tcp|grpc:PORT  Responds to the kubelet's probes while waiting. Repeatable.
      --probe-user-agent VALUE    Identifies an HTTP probe, besides kube-probe/*. Repeatable.
      --pid-namespace true        Runs COMMAND as PID 1 of a new namespace. Without SYS_ADMIN,
                                  that is inside a new user namespace.
      --init-container POSITION   In a Pod that holds its key only for its init containers:
                                  `followed` keeps it after a success, and `last` does not.
      --after-wait restart        After more than 2 s of waiting, exits with 75 instead of
                                  running COMMAND, so that the kubelet restarts the container.
      --after-fence wait          Delays the exit with 42 until there is a new grant, so that one
                                  restart is enough.
    pod-supervisor exec --directory DIR --container NAME [OPTION VALUE] -- COMMAND...
      Runs COMMAND if the application is running. Exits with 0 if its supervisor is waiting.
      --while-waiting fail        Exits with 1 instead of 0 if the supervisor is waiting.
    """

  /// Parses the end of the process's arguments, starting with the program's name.
  init(_ arguments: ArraySlice<String>) throws(Failure) {
    let words = arguments.dropFirst().prefix { $0 != "--" }
    switch words.first {
    case _ where words.contains("--help"), "-h", "help", nil:
      throw Failure(Self.help, exitCode: 2)
    case "install":
      guard arguments.count == 3 else { throw .usage("install takes one directory") }
      self = .install(SupervisorDirectory(path: arguments[arguments.endIndex - 1]))
    case let name? where name == "prepare" || name == "pause":
      let isTrying = arguments.dropFirst(2).elementsEqual(["--pid-namespace", "true"])
      guard isTrying || arguments.count == 2 else {
        throw .usage("\(name) takes no argument but --pid-namespace true")
      }
      self = name == "pause" ? .pause(triesNamespace: isTrying) : .prepare(triesNamespace: isTrying)
    case "terminating":
      guard arguments.count == 3 else { throw .usage("terminating takes one directory") }
      self = .terminating(SupervisorDirectory(path: arguments[arguments.endIndex - 1]))
    case "run", "exec":
      let start = words.endIndex + 1
      guard start < arguments.endIndex else { throw .usage("a command must follow --") }
      let isRun = words.first == "run"
      let options = try Options(words.dropFirst(), Command(startingAt: start), isRun: isRun)
      self = isRun ? .run(options) : .exec(options)
    case let other?:
      throw .usage(
        "the subcommand must be install, prepare, pause, terminating, run or exec, not '\(other)'")
    }
  }
}

/// The options of `run` and `exec`.
struct Options {
  let command: Command
  private(set) var directory = SupervisorDirectory(path: "")
  private(set) var container = ""
  private(set) var stopSignal = SIGTERM
  private(set) var terminationLog: String?
  private(set) var probePorts: [UInt16] = []
  private(set) var probeUserAgents: [String] = []
  private(set) var restartsAfterWait = false
  private(set) var waitsAfterFence = false
  private(set) var failsWhileWaiting = false
  private(set) var initPosition: InitSequence.Position?
  /// Whether this supervisor runs the command as PID 1. Of nested ones, only the innermost does.
  private(set) var needsPIDNamespace = false

  fileprivate init(_ words: ArraySlice<String>, _ command: Command, isRun: Bool) throws(Failure) {
    self.command = command
    var words = words
    while let name = words.popFirst() {
      guard let value = words.popFirst() else { throw .usage("\(name) needs a value") }
      switch name {
      case "--directory": directory = SupervisorDirectory(path: value)
      case "--container": container = value
      case "--termination-log" where isRun: terminationLog = value
      case "--probe-user-agent" where isRun: probeUserAgents.append(value)
      case "--probe" where isRun:
        let port = try Self.port(ofProbe: value)
        if !probePorts.contains(port) { probePorts.append(port) }
      case "--stop-signal" where isRun:
        guard let number = Signals.number(of: value) else {
          throw .usage("--stop-signal must be a signal such as SIGQUIT or 3, not '\(value)'")
        }
        stopSignal = number
      case "--pid-namespace" where isRun:
        guard value == "true" else { throw .usage("--pid-namespace must be true, not '\(value)'") }
        needsPIDNamespace = !command.isSupervisor
      case "--init-container" where isRun:
        guard let position = InitSequence.Position(rawValue: value) else {
          throw .usage("--init-container must be followed or last, not '\(value)'")
        }
        initPosition = position
      case "--after-wait" where isRun:
        guard value == "restart" else {
          throw .usage("--after-wait must be restart, not '\(value)'")
        }
        restartsAfterWait = true
      case "--after-fence" where isRun:
        guard value == "wait" else { throw .usage("--after-fence must be wait, not '\(value)'") }
        waitsAfterFence = true
      case "--while-waiting" where !isRun:
        guard value == "fail" else { throw .usage("--while-waiting must be fail, not '\(value)'") }
        failsWhileWaiting = true
      default: throw .usage("unknown option '\(name)'")
      }
    }
    guard !directory.path.isEmpty, !container.isEmpty else {
      throw .usage("--directory and --container are required")
    }
  }

  /// Reports the container's state for as long as the returned descriptor is open.
  func report(_ state: SupervisorDirectory.State) throws(Failure) -> Int32 {
    do { return try directory.report(state, container: container) } catch {
      throw Failure(error.description)
    }
  }

  /// The grant, if it is valid now.
  var validGrant: LocalGrant? {
    directory.grantFile.read().flatMap { $0.isValid(at: LocalGrant.now) ? $0 : nil }
  }

  /// Returns the grant of `term`. Call this after reporting that the application runs.
  ///
  /// - Throws: If that grant is no longer valid.
  func confirmGrant(in term: UInt64) throws(Failure) -> LocalGrant {
    guard let grant = validGrant, grant.term == term else { throw .fenced(.revoked, by: directory) }
    return grant
  }

  /// The protocol is only validated: several probes can share a port, so it is detected for each
  /// connection.
  private static func port(ofProbe probe: String) throws(Failure) -> UInt16 {
    for prefix in ["http:", "tcp:", "grpc:"] where probe.hasPrefix(prefix) {
      if let port = UInt16(probe.dropFirst(prefix.count)), port > 0 { return port }
    }
    throw .usage("--probe must be http:PORT, tcp:PORT or grpc:PORT, not '\(probe)'")
  }
}
