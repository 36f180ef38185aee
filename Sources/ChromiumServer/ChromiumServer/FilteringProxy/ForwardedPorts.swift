import NIOCore
import Synchronization

/// The local ports through which one session's browser contexts reach their own proxies.
///
/// Contexts with the same proxy share a port. Ports stay open until the session's contexts are
/// gone, so that no context can reach another listener that reuses one.
final class ForwardedPorts: Sendable {
  private static let maximumCount = 128

  /// Nil after ``close()``.
  private let ports = Mutex<[SOCKSDestination: ForwardedPort]?>([:])

  /// Returns the port that leads to a destination, and opens it on first use.
  ///
  /// - Throws: An error for the client, if the destination is blocked or a limit is reached.
  func port(to destination: SOCKSDestination, through proxy: FilteringProxy) throws -> Int {
    try ports.withLock { (ports) throws -> Int in
      guard let count = ports?.count else { throw BrowserError("the session has ended") }
      if let port = ports?[destination] { return port.number }
      guard count < Self.maximumCount else {
        throw BrowserError("a session may use at most \(Self.maximumCount) different proxies")
      }
      let port = try proxy.forward(to: destination)
      ports?[destination] = port
      return port.number
    }
  }

  /// Closes all ports. Open connections continue until a peer closes them.
  func close() {
    guard let opened = ports.withLock({ $0.take() }) else { return }
    for port in opened.values { port.listener.whenSuccess { $0.close(promise: nil) } }
  }
}
