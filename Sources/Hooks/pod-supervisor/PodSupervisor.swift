import Glibc
import GrantFile

/// A static program that runs a container's application only while the Pod's grant is valid.
///
/// It runs in images that contain nothing else and counts against their memory limits, so it uses
/// only Glibc and one thread.
@main
enum PodSupervisor {
  static func main() {
    do {
      switch try Invocation(CommandLine.arguments[...]) {
      case .install(let directory): try Installer.install(into: directory)
      case .prepare(let triesNamespace): try prepare(triesNamespace: triesNamespace)
      case .pause(let triesNamespace):
        try prepare(triesNamespace: triesNamespace)
        try waitForStopSignal()
      case .terminating(let directory): try beginTermination(directory)
      case .run(let options): try supervise(options)
      case .exec(let options): try executeUnlessWaiting(options)
      }
    } catch {
      Log.write(error.message)
      exit(error.exitCode)
    }
  }

  private static func supervise(_ options: Options) throws(Failure) -> Never {
    do throws(Failure) {
      try Supervisor(options, signals: Signals()).run()
    } catch {
      Log.writeTerminationMessage(error.message, to: options.terminationLog)
      throw error
    }
  }

  private static func prepare(triesNamespace: Bool) throws(Failure) {
    guard triesNamespace else { return }
    do { try PIDNamespace.check() } catch {
      Log.writeTerminationMessage(error.message, to: nil)
      throw error
    }
  }

  private static func waitForStopSignal() throws(Failure) {
    let signals = try Signals()
    var request = pollfd(fd: signals.descriptor, events: Int16(POLLIN), revents: 0)
    while !signals.takePending().contains(where: \.isStopRequest) { poll(&request, 1, -1) }
  }

  private static func beginTermination(_ directory: SupervisorDirectory) throws(Failure) {
    do { try directory.beginTermination() } catch { throw Failure(error.description) }
  }

  /// Runs an exec probe or lifecycle hook if the application runs, and skips it if the supervisor
  /// waits. The kubelet can start a hook before the supervisor has reported either.
  private static func executeUnlessWaiting(_ options: Options) throws(Failure) {
    let deadline = LocalGrant.now + .seconds(10)
    while LocalGrant.now < deadline {
      let state: SupervisorDirectory.State?
      do { state = try options.directory.state(of: options.container) } catch {
        throw Failure(error.description)
      }
      switch state {
      case .running, .settled: throw options.command.execute()
      case .waiting where options.failsWhileWaiting:
        throw Failure("the application waits until the Pod holds its lock or permit")
      case .waiting: return
      case nil: usleep(10_000)
      }
    }
    throw Failure("container \(options.container) has no running supervisor")
  }
}
