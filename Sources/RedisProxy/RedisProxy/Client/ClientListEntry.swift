import NIOCore
import Redis
import RedisUpstream

/// The data from which the proxy rewrites `CLIENT LIST` to show its own clients.
///
/// An entry describes a client, a connection to Redis (an upstream), or a client and the connection
/// reserved for it. For a tunnel, a connection that the proxy only relays, Redis has most fields.
struct ClientListEntry: Sendable {
  var client: ClientRecord.Fields?
  var connection: ClientRecord.Fields?

  /// Lists the clients of a worker and its connections to the primary at `address`.
  static func all(of worker: ProxyWorker, at address: SocketAddress) -> [ClientListEntry] {
    var entries: [ClientListEntry] = []
    for client in worker.clients.values where client.isAdmitted && client.isActive {
      let connection = client.router.dedicated.flatMap { fields(of: $0, at: address) }
      entries.append(ClientListEntry(client: fields(of: client), connection: connection))
    }
    for upstream in worker.manager.pools.values.flatMap(\.connections) where upstream.owner == nil {
      entries.append(ClientListEntry(client: nil, connection: fields(of: upstream, at: address)))
    }
    return entries
  }

  /// Returns the fields of a client that the proxy tracks instead of the server.
  static func fields(of client: ClientHandler) -> ClientRecord.Fields {
    let (router, manager) = (client.router, client.manager)
    let (session, pinning) = (router.session, router.pinning)
    var fields: ClientRecord.Fields = [
      "id": String(client.id), "addr": format(client.channel?.remoteAddress),
      "laddr": format(client.channel?.localAddress),
      "age": seconds(manager.now - client.connectedAt),
    ]
    if pinning.pin != .tunnel || !session.library.isEmpty {
      fields["lib-name"] = session.library
      fields["lib-ver"] = session.libraryVersion
    }
    guard pinning.pin != .tunnel else { return fields }
    fields["name"] = String(buffer: session.name)
    fields["user"] = session.key.identity.userName(in: manager.options)
    fields["db"] = String(session.key.database)
    fields["resp"] = String(session.key.version.rawValue)
    fields["idle"] = seconds(manager.now - router.lastCommand.time)
    fields["flags"] = pinning.isBlocked ? "b" : pinning.transaction.isOpen ? "x" : "N"
    guard router.dedicated == nil else { return fields }
    fields["cmd"] = router.lastCommand.name
    fields["capa"] = ""
    for name in ["fd", "multi", "redir"] { fields[name] = "-1" }
    return fields
  }

  /// Returns a connection's fields as the server at `address` sees them; nil for another server.
  static func fields(
    of upstream: UpstreamConnection, at address: SocketAddress
  ) -> ClientRecord.Fields? {
    // One server can have several addresses.
    let isCurrentPrimary = upstream.key.role == .primary && !upstream.isRetiring
    guard upstream.address == address || isCurrentPrimary,
      let id = upstream.serverInfo.hello?["id"]?.integer
    else { return nil }
    var fields: ClientRecord.Fields = [
      "id": String(id), "addr": format(upstream.localAddress),
      "laddr": format(upstream.address), "age": seconds(upstream.manager.now - upstream.openedAt),
    ]
    guard !upstream.isTunnel else { return fields }
    fields["flags"] = "N"
    fields["user"] = upstream.key.identity.userName(in: upstream.manager.options)
    fields["db"] = String(upstream.key.database)
    fields["name"] = ""
    if let router = (upstream.owner as? ClientHandler)?.router, router.pinning.isBlocked {
      fields["name"] = String(buffer: router.session.name)
    }
    return fields
  }

  /// Formats an address as Redis does.
  static func format(_ address: SocketAddress?) -> String {
    guard let address, address.pathname == nil else { return "unix:0" }
    return address.text
  }

  private static func seconds(_ duration: TimeAmount) -> String {
    String(duration.nanoseconds / 1_000_000_000)
  }
}
