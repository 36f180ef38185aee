import Core
import Logging
import ServiceLifecycle
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct CriticalServiceTests {
  private struct Stopping: Service {
    let error: (any Error)?
    func run() async throws { if let error { throw error } }
  }

  /// The process must exit before the error can start a shutdown, which would release the lock.
  @Test(arguments: [true, false])
  func anUnexpectedStopExitsTheProcess(withError: Bool) async {
    let exitCodes = Observed([Int32]())
    let service = CriticalService(
      service: Stopping(error: withError ? ScriptedStore.unavailable : nil), name: "store",
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
      exit: { code in exitCodes.update { $0.append(code) } })
    await #expect(throws: (any Error).self) { try await service.run() }
    #expect(exitCodes.current == [1])
  }
}
