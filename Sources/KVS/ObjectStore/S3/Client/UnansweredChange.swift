import NIOHTTP1
import Synchronization

/// Whether a request that was sent under a lock got no answer, and so may still take effect.
final class UnansweredChange: Sendable {
  /// Returns whether the bucket shows the effect of a request.
  typealias Check = @Sendable () async throws -> Bool

  private enum State {
    case none
    /// Only that request can have had the effect.
    case verifiable(Check)
    case unverifiable
  }

  /// The change under the lock that the current task holds.
  @TaskLocal static var current: UnansweredChange?

  private let state = Mutex(State.none)

  var isPending: Bool { state.withLock { if case .none = $0 { false } else { true } } }

  /// Notes an attempt that the server may have executed.
  ///
  /// - Parameter isFirst: Whether no earlier attempt at this call can have been executed.
  func record(_ call: S3Call, isAnswered: Bool, isFirst: Bool) {
    state.withLock { state in
      switch state {
      case .none where isAnswered: break
      case .none where isFirst: state = call.hasTakenEffect.map(State.verifiable) ?? .unverifiable
      // An upload is completed only once, by whichever attempt.
      case .verifiable where call.method == .POST && !isFirst: break
      default: state = .unverifiable
      }
    }
  }

  /// Ends ``isPending`` if the request has taken effect, because it cannot do so again.
  ///
  /// - Returns: False if the bucket could not be asked.
  @discardableResult
  func verify() async -> Bool {
    guard case .verifiable(let check) = state.withLock({ $0 }) else { return true }
    guard let hasTakenEffect = try? await check() else { return false }
    state.withLock { if hasTakenEffect, case .verifiable = $0 { $0 = .none } }
    return true
  }
}
