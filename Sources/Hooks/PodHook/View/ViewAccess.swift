import Core
import NIOHTTP1
import ServiceKit

/// Who may see the operator's view.
package enum ViewAccess: String, CaseIterable, Sendable {
  /// Who connects from within the Pod: `kubectl port-forward` does.
  case local
  /// Whoever reaches the port.
  case all
  case off

  /// Why a request gets no answer; nil: it does.
  func refusal(of request: MonitorRequest) -> String? {
    guard self == .local else { return nil }
    guard request.isLocal else {
      return "only kubectl port-forward may see this: --operator-view all allows it to everybody"
    }
    // A page of the web that has its name lead to this machine is no operator.
    let host = request.headers.first(name: "host").flatMap { HostAndPort.split($0[...])?.host }
    guard let host, ListenAddress.tcp(host: host, port: 0).isLoopback else {
      return "open this as http://localhost with the port that is forwarded"
    }
    return nil
  }
}
