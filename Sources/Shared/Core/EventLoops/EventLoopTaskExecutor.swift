package import NIOCore

/// Runs Swift tasks on one event loop, so that a connection's task reads and writes without thread
/// hops.
///
/// Tasks must not block. Jobs enqueued after the event loop has shut down never run.
package final class EventLoopTaskExecutor: TaskExecutor {
  private let eventLoop: any EventLoop

  package init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  package func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    eventLoop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }
}

/// The executors of a group's event loops.
package struct EventLoopTaskExecutors: Sendable {
  private let executors: [ObjectIdentifier: EventLoopTaskExecutor]

  package init(_ group: any EventLoopGroup) {
    var executors: [ObjectIdentifier: EventLoopTaskExecutor] = [:]
    for eventLoop in group.makeIterator() {
      executors[ObjectIdentifier(eventLoop)] = EventLoopTaskExecutor(eventLoop)
    }
    self.executors = executors
  }

  /// Returns nil for an event loop of another group. Its tasks then use the global executor.
  package subscript(eventLoop: any EventLoop) -> EventLoopTaskExecutor? {
    executors[ObjectIdentifier(eventLoop)]
  }
}
