import Core
import NIOHTTP1
import ServiceKit

/// Which clients may access the webhook's status page (`--operator-view`).
package enum ViewAccess: String, CaseIterable, Sendable {
  /// Connections from inside the Pod, which includes `kubectl port-forward`.
  case local
  /// Any client that can reach the port.
  case all
  case off

  /// Why the request is forbidden, or `nil` if it is allowed.
  func refusal(of request: MonitorRequest) -> String? {
    guard self == .local else { return nil }
    guard request.isLocal else {
      return "access denied: use kubectl port-forward, or set --operator-view all"
    }
    // Check the Host header to prevent DNS rebinding attacks.
    let url = request.headers.first(name: "host").flatMap { try? ServerURL("http://\($0)") }
    guard let url, url.user == nil, url.path.isEmpty, url.query == nil, url.fragment == nil,
      ListenAddress.tcp(host: url.host, port: 0).isLoopback
    else {
      return "the Host header must be localhost: open http://localhost with the forwarded port"
    }
    return nil
  }
}
