import Synchronization

/// The connections to a shared browser that pause new pages with `waitForDebuggerOnStart`.
///
/// Chromium pauses a page from `window.open` if any client asks for it, and resumes the page when
/// any client says so. The server must resume it for an owner that will not, and must not resume
/// it for an owner that wants to prepare the page first.
final class PausingConnections: Sendable {
  private let connections = Mutex<[ObjectIdentifier: ContextOwnership]>([:])

  /// Registers a connection with the browser contexts that its client owns. Nil removes it.
  func set(_ ownership: ContextOwnership?, for connection: ObjectIdentifier) {
    connections.withLock { $0[connection] = ownership }
  }

  /// Whether the owner of a context resumes its new pages itself.
  func includesOwner(of context: String) -> Bool {
    connections.withLock { $0.values.contains { $0.contains(.context(context)) } }
  }
}
