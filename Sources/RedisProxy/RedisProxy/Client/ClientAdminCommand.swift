import NIOCore
import Redis
import RedisCommands
import RedisUpstream

/// Runs `CLIENT INFO`, `LIST`, `KILL` or `UNBLOCK` as if the proxy's clients were the server's.
///
/// The server gets the command first, so it checks the syntax and the ACL and handles its other
/// clients. In its reply, the proxy's connections are then replaced by the proxy's clients.
struct ClientAdminCommand {
  let caller: ClientHandler
  /// The server connection that is reserved for the caller while this command runs.
  let upstream: UpstreamConnection
  let arguments: CommandArguments
  /// Called once with the reply, or with nil if the connection was lost.
  let completion: (RESPValue?) -> Void

  func run() {
    switch arguments[1]?.uppercased() ?? "" {
    case "INFO": describeCaller()
    case "LIST": list()
    case "KILL": kill()
    default: unblock()
    }
  }

  private var command: RESPCommand {
    RESPCommand("CLIENT", arguments: arguments.words.dropFirst().map { RESPArgument.bytes($0) })
  }

  private var filter: ClientFilter {
    ClientFilter(arguments.words.dropFirst(2).map { String(buffer: $0) })
  }

  private var callerID: String { String(caller.id) }
  private var registry: ClientRegistry { caller.worker.registry }

  private func withEntries(_ body: @escaping ([ClientListEntry]) -> Void) {
    let address = upstream.address
    registry.collect(
      on: caller.manager.eventLoop, { ClientListEntry.all(of: $0, at: address) }, completion: body)
  }

  /// Sends a command that returns `CLIENT LIST` lines. Any other reply goes to the caller.
  private func withRecords(_ command: RESPCommand, _ body: @escaping ([ClientRecord]) -> Void) {
    upstream.request(command) { reply in
      guard let text = reply?.string else { return completion(reply) }
      body(ClientRecord.parse(text))
    }
  }

  private func reply(_ records: [ClientRecord]) {
    completion(RESPValue.verbatim(.text, ByteBuffer(string: records.map(\.line).joined())))
  }

  private func describeCaller() {
    withRecords(command) { records in
      reply(records.map { $0.replacing(ClientListEntry.fields(of: caller)) })
    }
  }

  private func list() {
    withRecords(command) { selected in
      guard arguments.count > 2 else { return merge(selected, all: selected) }
      withRecords(RESPCommand("CLIENT", "LIST")) { all in merge(selected, all: all) }
    }
  }

  private func merge(_ selected: [ClientRecord], all: [ClientRecord]) {
    withEntries { entries in
      var byID: [String: ClientRecord] = [:]
      for record in all { byID[record.fields["id"] ?? ""] = record }
      let template = all.last?.zeroed
      let filter = self.filter
      var hidden: Set<String> = []
      var clients: [(id: Int, record: ClientRecord)] = []
      for entry in entries {
        let connection = entry.connection?["id"]
        if let connection { hidden.insert(connection) }
        let base = connection.flatMap { byID[$0] } ?? template
        guard let fields = entry.client, let id = fields["id"],
          let record = base?.replacing(fields), filter.matches(record.fields),
          filter.skipsCaller != true || id != callerID
        else { continue }
        clients.append((Int(id) ?? 0, record))
      }
      clients.sort { $0.id < $1.id }
      let others = selected.filter { !hidden.contains($0.fields["id"] ?? "") }
      reply(others + clients.map { $0.record })
    }
  }

  private func kill() {
    // List the clients first, because they are gone once the server closes their connections.
    withEntries { entries in
      var command = self.command
      // The caller's connection has to deliver the reply.
      if filter.skipsCaller == false { command.append(contentsOf: ["SKIPME", "yes"]) }
      upstream.request(command) { reply in
        // `CLIENT KILL ip:port` replies with OK instead of a count.
        let isAddressForm = arguments.count == 3
        guard let reply, reply.error == nil || reply.error == "ERR No such client" else {
          return completion(reply)
        }
        let (targets, correction) = select(
          entries, skipsCaller: filter.skipsCaller ?? !isAddressForm)
        let count = max(Int64(targets.count), (reply.integer ?? 0) + Int64(correction))
        let addressFormReply: RESPValue = targets.isEmpty ? reply : .simpleString("OK")
        close(targets, thenReply: isAddressForm ? addressFormReply : .integer(count))
      }
    }
  }

  /// Returns the clients to close, and what to add to the server's count so that it counts them
  /// instead of the proxy's connections.
  private func select(
    _ entries: [ClientListEntry], skipsCaller: Bool
  ) -> (targets: Set<Int>, correction: Int) {
    let filter = self.filter
    var targets: Set<Int> = []
    var correction = 0
    for entry in entries {
      let isCaller = entry.client?["id"] == callerID
      var isCounted = false
      if let connection = entry.connection, !isCaller { isCounted = filter.matches(connection) }
      guard let client = entry.client else {
        if isCounted { correction -= 1 }
        continue
      }
      guard filter.matches(client), !(isCaller && skipsCaller), let id = Int(client["id"] ?? "")
      else { continue }
      targets.insert(id)
      if !isCounted { correction += 1 }
    }
    return (targets, correction)
  }

  private func close(_ targets: Set<Int>, thenReply reply: RESPValue) {
    let others = targets.subtracting([caller.id])
    let closeOthers: @Sendable (ProxyWorker) -> [Int] = { worker in
      for client in worker.clients.values where others.contains(client.id) { client.close() }
      return []
    }
    registry.collect(on: caller.manager.eventLoop, closeOthers) { _ in
      completion(reply)
      if targets.contains(caller.id) { caller.discardInput() }
    }
  }

  private func unblock() {
    let clientID = arguments[2].flatMap { Int($0) }
    let address = upstream.address
    let findConnection: @Sendable (ProxyWorker) -> [String] = { worker in
      guard
        let dedicated = worker.clients.values.first(where: { $0.id == clientID })?.router.dedicated,
        let id = ClientListEntry.fields(of: dedicated, at: address)?["id"]
      else { return [] }
      // No other client may block on it before the server has received the command.
      dedicated.retire()
      return [id]
    }
    registry.collect(on: caller.manager.eventLoop, findConnection) { ids in
      var words = arguments.words.dropFirst().map { RESPArgument.bytes($0) }
      if let id = ids.first { words[1] = .string(id) }
      upstream.request(RESPCommand("CLIENT", arguments: words), completion)
    }
  }
}
