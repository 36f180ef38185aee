import ChromiumServer
import Core
import Logging
import NIOCore
import NIOPosix

/// Runs `body` with a proxy that allows 127.0.0.2 in addition to public addresses.
func withProxy<Result: Sendable>(
  resolver: (any NameResolver)? = nil,
  _ change: (inout FilteringProxy.Configuration) -> Void = { _ in },
  _ body: (FilteringProxy, Observed<[FilteringProxyEvent]>) async throws -> Result
) async throws -> Result {
  var configuration = FilteringProxy.Configuration()
  configuration.timeout = .seconds(600)
  configuration.lookup.addressGuard = AddressGuard(
    allowed: ["127.0.0.2/32"].compactMap { AddressRange($0) })
  if let resolver { configuration.lookup.resolver = resolver }
  change(&configuration)
  let events = Observed<[FilteringProxyEvent]>([])
  let proxy = try await FilteringProxy(
    configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }),
    onEvent: { event in events.update { $0.append(event) } })
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { try await proxy.run() }
    defer { group.cancelAll() }
    return try await body(proxy, events)
  }
}
