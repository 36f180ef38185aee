import JSON

/// Runs a client session's `Target.createBrowserContext` commands on the server's own DevTools
/// connection to a shared browser.
///
/// Such a context (an incognito-like profile) outlives the client's connection. The server always
/// learns its ID, even if the client disconnects before the reply, so it can dispose of the context
/// when the session ends.
struct ContextCreationQueue: Sendable {
  private struct Request: Sendable {
    let command: Command
    let reply: @Sendable (String) -> Void
  }

  private static let maximumCommandBytes = 16 << 10

  private let requests: AsyncStream<Request>
  private let queue: AsyncStream<Request>.Continuation

  init() {
    (requests, queue) = AsyncStream.makeStream(
      of: Request.self, bufferingPolicy: .bufferingOldest(256))
  }

  /// Queues a command. `reply` is called once with the message for the client.
  func submit(_ command: Command, reply: @escaping @Sendable (String) -> Void) {
    guard command.bytes.count <= Self.maximumCommandBytes else {
      return reply(command.refused("larger than \(Self.maximumCommandBytes) bytes").reply)
    }
    if case .enqueued = queue.yield(Request(command: command, reply: reply)) { return }
    reply(command.refused("too many contexts are being created at once").reply)
  }

  /// Makes ``run(in:isSessionOver:)`` return.
  func finish() { queue.finish() }

  /// Runs the commands one at a time, until ``finish()`` or cancellation.
  ///
  /// - Parameter isSessionOver: Whether the session has ended. Queued commands are then dropped.
  func run(in allocation: BrowserAllocation, isSessionOver: @Sendable () -> Bool) async {
    for await request in requests where !isSessionOver() {
      let command = request.command
      do {
        let id = try await allocation.newContext(Self.parameters(of: command))
        request.reply(command.reply(["browserContextId": id]))
      } catch {
        request.reply(command.refused("\(error)").reply)
      }
    }
  }

  /// Copies the known parameters. Other client input must not reach the server's connection: all
  /// sessions depend on it, and it closes if the browser cannot parse a command.
  private static func parameters(of command: Command) throws -> JSONValue {
    func text(_ node: JSONNode, _ name: String) throws(BrowserError) -> JSONValue {
      guard let text = node.string, text.utf8.allSatisfy({ $0 < 0x80 }) else {
        throw BrowserError("\(name) takes only ASCII strings")
      }
      return .string(text)
    }
    var parameters = JSONObject()
    for name in ["proxyServer", "proxyBypassList"] {
      guard let node = try command.parameters?.field(name), !node.isNull else { continue }
      parameters[name] = try text(node, name)
    }
    let origins = "originsWithUniversalNetworkAccess"
    if let list = try command.parameters?.field(origins), !list.isNull {
      parameters[origins] = .array(try list.elements.map { try text($0, origins) })
    }
    return .object(parameters)
  }
}
