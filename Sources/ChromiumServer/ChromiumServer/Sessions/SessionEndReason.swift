import ServiceKit

/// Why a client's browser session ended.
enum SessionEndReason: Sendable, Hashable {
  /// The last client disconnected or sent `Browser.close`.
  case left
  case idle
  case sessionTimeout
  case neverConnected
  case crashed(String)
  case stopping

  /// The `end` label of `chromium_sessions_total`.
  var name: String {
    switch self {
    case .left: "left"
    case .idle: "idle"
    case .sessionTimeout: "session_timeout"
    case .neverConnected: "connect_timeout"
    case .crashed: "crashed"
    case .stopping: "shutdown"
    }
  }

  static let names = ["left", "idle", "session_timeout", "connect_timeout", "crashed", "shutdown"]

  /// Returns the WebSocket close code and reason for clients (RFC 6455, section 7.4.1).
  func closeStatus(_ limits: SessionLimits) -> (code: UInt16, reason: String) {
    switch self {
    case .left: (1000, "")
    case .idle: (1001, "no message for \(limits.idleTimeout.text)")
    case .sessionTimeout: (1001, "the session timeout of \(limits.sessionTimeout.text) expired")
    case .neverConnected: (1001, "no client connected within \(limits.connectTimeout.text)")
    case .crashed(let reason): (1011, reason)
    case .stopping: (1001, "the server is shutting down")
    }
  }
}
