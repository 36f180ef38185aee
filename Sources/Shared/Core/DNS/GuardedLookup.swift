package import NIOCore

/// Resolves a host name and keeps only the addresses that the SSRF guard allows.
///
/// Connect to the returned addresses, never to the name, to prevent DNS rebinding.
package struct GuardedLookup: Sendable {
  package var rules: AddressGuard
  package var resolver: any NameResolving

  package init(
    rules: AddressGuard = AddressGuard(), resolver: any NameResolving = SystemResolver()
  ) {
    self.rules = rules
    self.resolver = resolver
  }

  /// Resolves a DNS name, or an address in any form that the system accepts, such as `127.1`.
  ///
  /// The future fails with ``AddressGuard/Refusal`` if every address is blocked, and with
  /// ``UnknownName`` if resolution fails or passes the deadline.
  package func reachable(
    _ name: String, before deadline: NIODeadline, on eventLoop: any EventLoop
  ) -> EventLoopFuture<[IPAddress]> {
    let promise = eventLoop.makePromise(of: [IPAddress].self)
    let timer = eventLoop.scheduleTask(deadline: deadline) {
      promise.fail(UnknownName(reason: "DNS lookup timed out"))
    }
    resolver.addresses(of: name, on: eventLoop).whenComplete { result in
      timer.cancel()
      promise.completeWith(result)
    }
    return promise.futureResult.flatMapThrowing { try reachable(among: $0) }
  }

  /// Returns the allowed addresses in their original order. Throws if there are none.
  package func reachable(among addresses: [IPAddress]) throws -> [IPAddress] {
    // Block this host's own addresses even if they are public: they bypass its firewall.
    let rules = rules.refusing(OwnAddresses.current(), as: "this host")
    var refusal: AddressGuard.Refusal?
    let reachable = addresses.filter { address in
      do throws(AddressGuard.Refusal) {
        try rules.check(address)
        return true
      } catch {
        refusal = error
        return false
      }
    }
    guard reachable.isEmpty else { return reachable }
    throw refusal ?? UnknownName(reason: "the DNS response is empty") as any Error
  }
}
