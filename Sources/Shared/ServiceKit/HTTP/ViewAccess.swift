/// Which clients may open the operator's page of a ``MonitorServer`` (`--operator-view`).
package enum ViewAccess: String, CaseIterable, Sendable {
  /// Connections from inside the Pod, which includes `kubectl port-forward`.
  case local
  /// Any client that can reach the port.
  case all
  case off

  /// Why the request is forbidden, or `nil` if it is allowed.
  package func refusal(of request: MonitorRequest) -> String? {
    guard self == .local else { return nil }
    guard request.isLocal else {
      return "access denied: use kubectl port-forward, or set --operator-view all"
    }
    return request.hostRefusal
  }
}
