import Core
import NIOCore
import ServiceLifecycle

/// Runs all tasks of a service on the event loop that has its connections, so that a response or a timer wakes
/// only one thread.
struct EventLoopService: Service, CustomStringConvertible {
  private let service: any Service
  private let executor: EventLoopTaskExecutor

  init(_ service: any Service, on eventLoop: any EventLoop) {
    self.service = service
    executor = EventLoopTaskExecutor(eventLoop)
  }

  var description: String { "\(type(of: service))" }

  func run() async throws {
    try await withTaskExecutorPreference(executor) { try await service.run() }
  }
}
