package import NIOCore

/// Knows which server has which role, and learns from what happens to connections.
package protocol UpstreamTopology: AnyObject {
  /// Whether the primary is whichever server the one configured address leads to.
  var followsAddress: Bool { get }
  /// Delays a connection attempt while it is not known where the primary is.
  ///
  /// - Returns: False if the attempt can go ahead now. Otherwise `resume` is called later.
  func postpone(_ role: UpstreamRole, until deadline: NIODeadline, resume: @escaping () -> Void)
    -> Bool
  /// The addresses to try for a role, in order.
  func candidates(for role: UpstreamRole) -> [SocketAddress]
  /// Why the server at `address` must not be used for `role`; nil if it may be used.
  func rejectionReason(for status: ServerStatus?, at address: SocketAddress, as role: UpstreamRole)
    -> String?
  /// Updates the primary's availability from the result of a connection attempt.
  func record(_ result: UpstreamResult, for role: UpstreamRole)
  /// Logs once that a command is forbidden or disabled, and what the proxy loses by that.
  func reportRefusal(of command: String)
  /// Routes commands by slot from now on. `identity` is a user whom the cluster has just accepted.
  func foundCluster(as identity: ClientIdentity)
  /// Checks an error reply for signs of a failover.
  func inspect(error: Span<UInt8>, from upstream: UpstreamConnection)
  /// Retires its own connections that are logged in as the proxy's previous user.
  func proxyUserChanged()
}
