package import NIOCore

/// Finds the addresses that may be reached of those that a name has.
///
/// Connect to what it returns, not to the name: that could mean something else a moment later.
package struct GuardedLookup: Sendable {
  package var rules: AddressGuard
  package var resolver: any NameResolving

  package init(
    rules: AddressGuard = AddressGuard(), resolver: any NameResolving = SystemResolver()
  ) {
    self.rules = rules
    self.resolver = resolver
  }

  /// Fails with ``AddressGuard/Refusal`` if there are only others, and with ``UnknownName``.
  ///
  /// - Parameter name: a DNS name, or an address in any form that the system's resolver knows, such as
  ///   `127.1`.
  package func reachable(
    _ name: String, before deadline: NIODeadline, on eventLoop: any EventLoop
  ) -> EventLoopFuture<[IPAddress]> {
    let promise = eventLoop.makePromise(of: [IPAddress].self)
    let timer = eventLoop.scheduleTask(deadline: deadline) {
      promise.fail(UnknownName(reason: "no answer in time"))
    }
    resolver.addresses(of: name, on: eventLoop).whenComplete { result in
      timer.cancel()
      promise.completeWith(result)
    }
    return promise.futureResult.flatMapThrowing { try reachable(among: $0) }
  }

  /// - Returns: those that may be reached, in the same order; at least one.
  /// - Throws: as ``reachable(_:before:on:)``.
  package func reachable(among addresses: [IPAddress]) throws -> [IPAddress] {
    // Behind the firewall, also where they are public.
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
    throw refusal ?? UnknownName(reason: "there is none") as any Error
  }
}
