import Synchronization

/// The result of a process's services. The first failure or exit code wins.
final class ServiceOutcome: Sendable {
  enum Termination: Sendable {
    /// A service that is allowed to finish has done so.
    case finished
    case exit(ExitWithCode)
    case failed(service: String, any Error)
  }

  private let termination = Mutex<Termination?>(nil)

  /// Records how a service ended, unless a failure or exit code is already recorded.
  func record(_ new: Termination) {
    termination.withLock { termination in
      switch termination {
      case nil, .finished: termination = new
      case .exit, .failed: break
      }
    }
  }

  /// Throws the recorded failure or exit code, if any.
  func get() throws {
    switch termination.withLock({ $0 }) {
    case nil, .finished: return
    case .exit(let error): throw error
    case .failed(let service, let error): throw Self.failure(of: service, error)
    }
  }

  private static func failure(of service: String, _ error: any Error) -> FatalError {
    if let error = error as? FatalError { return error }
    return FatalError(
      "the service '\(service)' failed: \(error)", code: .serviceFailed)
  }
}
