package import NIOCore

/// Resolves a host name and keeps only public or explicitly allowed addresses, to prevent SSRF.
///
/// Connect to the returned addresses, never to the name, to prevent DNS rebinding.
package struct GuardedResolver: Sendable {
  package var addressGuard: AddressGuard
  package var resolver: any NameResolver

  package init(
    addressGuard: AddressGuard = AddressGuard(), resolver: any NameResolver = SystemResolver()
  ) {
    self.addressGuard = addressGuard
    self.resolver = resolver
  }

  /// Resolves a DNS name, or an address in any form that the system accepts, such as `127.1`.
  ///
  /// The future fails with ``AddressGuard/BlockedAddressError`` if every address is blocked, and with
  /// ``NameResolutionError`` if resolution fails or passes the deadline.
  package func resolve(
    _ name: String, deadline: NIODeadline, on eventLoop: any EventLoop
  ) -> EventLoopFuture<[IPAddress]> {
    let promise = eventLoop.makePromise(of: [IPAddress].self)
    let timer = eventLoop.scheduleTask(deadline: deadline) {
      promise.fail(NameResolutionError(reason: "DNS lookup timed out"))
    }
    resolver.addresses(of: name, on: eventLoop).whenComplete { result in
      timer.cancel()
      promise.completeWith(result)
    }
    return promise.futureResult.flatMapThrowing { try allowedAddresses(among: $0) }
  }

  /// Returns the allowed addresses in their original order. Throws if there are none.
  package func allowedAddresses(among addresses: [IPAddress]) throws -> [IPAddress] {
    // Block this host's own addresses even if they are public: they bypass its firewall.
    let rules = addressGuard.blocking(InterfaceAddresses.current(), as: "this host")
    var blockedError: AddressGuard.BlockedAddressError?
    let reachable = addresses.filter { address in
      do throws(AddressGuard.BlockedAddressError) {
        try rules.check(address)
        return true
      } catch {
        blockedError = error
        return false
      }
    }
    guard reachable.isEmpty else { return reachable }
    throw blockedError ?? NameResolutionError(reason: "the DNS response is empty") as any Error
  }
}
