import NIOCore

/// Decides when a client of the HTTP server has taken too long to send or to read.
///
/// A connection has one periodic timer, and I/O only records timestamps. A request therefore never
/// schedules or cancels a timer.
struct ConnectionTimeouts {
  /// What the connection is waiting for the client to do.
  enum Wait {
    /// Send the first byte of a request.
    case request(isFirst: Bool)
    /// Complete the request line and headers. The first request is timed from the connection's
    /// start.
    case head(since: NIODeadline, isFirst: Bool)
    case body
    /// Read the response.
    case write
    /// Close its side after the last response.
    case linger(since: NIODeadline)
    /// The responder is working, and the client has nothing to do.
    case responder(lastProgress: NIODeadline)
    /// The responder has been cancelled, and should end.
    case cancellation(since: NIODeadline)
  }

  enum Action {
    case checkAgain(at: NIODeadline)
    /// Respond with 408 and close.
    case rejectRequest
    /// Fail the body read, so that the responder can still send an error response.
    case failBodyRead
    case cancelResponder
    /// Respond with 503 in place of the responder, or else close.
    case replaceResponder
    case close
  }

  /// When the body that is being read must be complete.
  var bodyDeadline = NIODeadline.distantFuture

  private let headTimeout: TimeAmount
  private let idleTimeout: TimeAmount
  private let progressTimeout: TimeAmount?
  private let opened: NIODeadline
  private var lastRead: NIODeadline
  private var lastWrite: NIODeadline
  /// The number of unsent bytes at the last look.
  private var lastUnsentBytes: Int?

  init(_ limits: HTTPServerLimits, now: NIODeadline) {
    headTimeout = limits.headTimeout
    idleTimeout = limits.idleTimeout
    progressTimeout = limits.progressTimeout
    (opened, lastRead, lastWrite) = (now, now, now)
  }

  /// The longest time between two checks. No timeout is shorter, so none is noticed late. The time at
  /// which a client stopped reading is known only to within one interval.
  var checkInterval: TimeAmount {
    min(headTimeout, progressTimeout ?? headTimeout, .nanoseconds(idleTimeout.nanoseconds / 4))
  }

  var lastActivity: NIODeadline { max(lastRead, lastWrite) }
  var writeStalledSince: NIODeadline { lastWrite }

  mutating func recordRead(at now: NIODeadline) { lastRead = now }
  mutating func recordWrite(at now: NIODeadline) { lastWrite = now }

  /// - Parameters:
  ///   - wait: `nil` while a responder works that has timeouts of its own.
  ///   - unsentBytes: The bytes that the client has not acknowledged, including those in the kernel.
  mutating func check(_ wait: Wait?, now: NIODeadline, unsentBytes: () -> Int) -> Action {
    let nextCheck = now + checkInterval
    guard let wait else { return .checkAgain(at: nextCheck) }
    if case .write = wait {
      // A slow client's progress shows in the kernel's queue long before the channel is writable.
      let unsent = unsentBytes()
      if unsent != lastUnsentBytes { (lastUnsentBytes, lastWrite) = (unsent, now) }
    }
    let deadline = deadline(for: wait)
    guard deadline <= now else { return .checkAgain(at: min(deadline, nextCheck)) }
    switch wait {
    case .head: return .rejectRequest
    case .body: return .failBodyRead
    case .request, .linger, .write: return .close
    case .responder: return .cancelResponder
    case .cancellation: return .replaceResponder
    }
  }

  private func deadline(for wait: Wait) -> NIODeadline {
    switch wait {
    case .request(let isFirst):
      isFirst ? opened + min(headTimeout, idleTimeout) : lastActivity + idleTimeout
    case .head(let start, let isFirst): (isFirst ? opened : start) + headTimeout
    case .body: min(lastRead + idleTimeout, bodyDeadline)
    case .write: lastWrite + idleTimeout
    case .responder(let progress):
      progressTimeout.map { max(progress, lastActivity) + $0 } ?? .distantFuture
    case .cancellation(let start): start + HTTPServerLimits.cancellationTimeout
    case .linger(let start): start + HTTPServerLimits.lingerTimeout
    }
  }
}
