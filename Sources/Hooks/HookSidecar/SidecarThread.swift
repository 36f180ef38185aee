import Core
import NIOCore
import NIOPosix
import PodContract

/// The one thread that runs a sidecar's connections, timers and tasks.
///
/// A sidecar must not use Swift's global executor, not even once. That is Dispatch's thread pool, whose
/// first job starts a timer that fires every second until the process exits. So use no unstructured
/// `Task` and no `Task.sleep` before the shutdown.
package enum SidecarThread {
  static let eventLoopGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  static let executor = EventLoopTaskExecutor(eventLoopGroup.next())

  /// The executor that `main` must prefer before it parses the arguments. Nil for other commands.
  package static var executorIfSidecar: (any TaskExecutor)? {
    CommandLine.arguments.dropFirst().first == SidecarSettings.subcommand ? executor : nil
  }
}
