import GRPCCore
import GRPCNIOTransportHTTP2Posix
import Synchronization

/// Resolves a member's name at first and again on request.
///
/// gRPC's own DNS resolver looks a name up again only when an established connection closes. At
/// that moment, the name of a Pod that is being replaced still has its old address.
final class RefreshingResolver: NameResolverFactory, Sendable {
  typealias Lookup = @Sendable (ResolvableTargets.DNS) async throws -> NameResolutionResult?

  static let dns: Lookup = {
    try await NameResolvers.DNS().resolver(for: $0).names.first { _ in true }
  }

  private let lookup: Lookup
  private let addresses = Mutex(Set<SocketAddress>())
  private let requests = Mutex<AsyncStream<Void>.Continuation?>(nil)

  init(lookup: @escaping Lookup) {
    self.lookup = lookup
  }

  /// Makes the newest transport look its name up again.
  func refresh() {
    requests.withLock { _ = $0?.yield() }
  }

  func resolver(for target: ResolvableTargets.DNS) -> NameResolver {
    let (stream, continuation) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    requests.withLock { $0 = continuation }
    addresses.withLock { $0 = [] }
    refresh()
    let changes = stream.compactMap { [self] () -> NameResolutionResult? in
      do {
        guard let result = try await lookup(target) else { return nil }
        // Every reported result restarts the connection attempt, so report only changes.
        let current = Set(result.endpoints.flatMap(\.addresses))
        return addresses.withLock { exchange(&$0, with: current) } == current ? nil : result
      } catch {
        // gRPC pauses after an error, which it only needs to fail calls that have no address.
        guard addresses.withLock({ $0.isEmpty }) else { return nil }
        refresh()
        throw error
      }
    }
    return NameResolver(
      names: RPCAsyncSequence(wrapping: changes), updateMode: .push,
      authority: NameResolvers.DNS().resolver(for: target).authority)
  }
}
