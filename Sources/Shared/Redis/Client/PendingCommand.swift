import NIOCore
import Synchronization

/// The eventual result of one Redis command, which a caller of ``RedisClient`` awaits.
///
/// The reply, the deadline, cancellation and the loss of the connection race on different threads,
/// and the first one wins. A command that has finished is never sent.
final class PendingCommand: Sendable {
  typealias Reply = Result<RESPValue, RedisError>
  typealias Continuation = CheckedContinuation<Reply, Never>

  private struct State {
    var continuation: Continuation?
    /// The result, if the command finished before the caller began to wait.
    var earlyReply: Reply?
    var isFinished = false
    var isSent = false
  }

  /// The command's name, for error messages.
  let name: String
  /// On the event loop's clock.
  let deadline: NIODeadline
  /// The encoded size in bytes.
  let length: Int
  private let address: String
  private let state = Mutex(State())

  init(name: String, length: Int, deadline: NIODeadline, address: String) {
    self.name = name
    self.length = length
    self.deadline = deadline
    self.address = address
  }

  /// Registers the caller's continuation. If the command has already finished, resumes it and
  /// returns false; the command must then not be queued.
  func wait(with continuation: Continuation) -> Bool {
    let earlyReply = state.withLock { state -> Reply? in
      guard state.isFinished else {
        state.continuation = continuation
        return nil
      }
      return state.earlyReply
    }
    guard let earlyReply else { return true }
    continuation.resume(returning: earlyReply)
    return false
  }

  /// Marks the command as sent. Returns false if it has finished and must not be sent.
  func markSent() -> Bool {
    state.withLock { state in
      guard !state.isFinished else { return false }
      state.isSent = true
      return true
    }
  }

  var isFinished: Bool { state.withLock { $0.isFinished } }

  func succeed(_ value: RESPValue) {
    finish { _ in .success(value) }
  }

  func fail(_ error: RedisError) {
    finish { _ in .failure(error) }
  }

  func fail(_ kind: RedisError.Kind, _ message: String, cause: (any Error)? = nil) {
    finish { isSent in
      .failure(
        RedisError(
          kind, address: self.address, "\(self.name): \(message)", mayHaveRun: isSent,
          cause: cause))
    }
  }

  func expire() {
    finish { isSent in
      .failure(
        RedisError(
          .timedOut, address: self.address,
          "\(self.name): \(isSent ? "no reply in time" : "could not be sent in time")",
          mayHaveRun: isSent))
    }
  }

  func cancel() {
    finish { isSent in
      .failure(
        RedisError(
          .cancelled, address: self.address,
          "\(self.name): cancelled \(isSent ? "while waiting for the reply" : "before it was sent")",
          mayHaveRun: isSent))
    }
  }

  private func finish(_ makeReply: (_ isSent: Bool) -> Reply) {
    let finished = state.withLock { state -> (Continuation, Reply)? in
      guard !state.isFinished else { return nil }
      state.isFinished = true
      let reply = makeReply(state.isSent)
      guard let continuation = state.continuation else {
        state.earlyReply = reply
        return nil
      }
      state.continuation = nil
      return (continuation, reply)
    }
    // Resume outside the lock, because this calls into the caller's executor.
    if let (continuation, reply) = finished { continuation.resume(returning: reply) }
  }
}
