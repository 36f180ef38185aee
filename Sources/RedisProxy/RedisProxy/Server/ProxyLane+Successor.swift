import Logging
import NIOCore
import Redis

/// A primary that stands still, and the server that has taken its place.
///
/// Its connections stay open and bring nothing, so no error tells of the failover.
extension ProxyLane {
  /// Asks the primary whether it is there, if another server could be the primary by now.
  ///
  /// One that is only busy is left alone: it has the data, and its clients wait as without a proxy.
  func checkPrimary() {
    guard let book = books[.primary], book.addresses.count > 1, !isLookingForSuccessor else {
      return
    }
    let primaries = pools.values.filter { $0.key.role == .primary }.flatMap(\.shared.all)
    for upstream in primaries where upstream.isSharable && !isStandIn(upstream) {
      if upstream.inquiry == nil {
        upstream.ask(RESPCommand("ROLE")) { _ in }
      } else if upstream.hasBeenSilent() {
        return lookForSuccessor(of: upstream.address)
      }
    }
  }

  private func lookForSuccessor(of address: SocketAddress) {
    isLookingForSuccessor = true
    let key = UpstreamKey(role: .primary)
    open(key, avoiding: [address]) { [self] result in
      isLookingForSuccessor = false
      guard case .success(let successor) = result else { return }
      guard !isClosed, successor.greeting.role == "master" else { return successor.close() }
      logger.warning(
        "The primary does not answer, and another server has taken its place",
        metadata: ["server": "\(address)", "successor": "\(successor.address)"])
      books[.primary]?.failed(address, at: now)
      // Nobody can know whether it will still carry out what it was sent.
      for pool in pools.values where pool.key.role == .primary {
        pool.close { $0.address == address }
      }
      pool(key).welcome(successor)
    }
  }
}
