import JSON

/// The errors that one connection's client is owed for commands inside
/// `Target.sendMessageToTarget`.
///
/// The browser gets a placeholder instead of a refused command, and the error replaces the
/// placeholder's reply. A placeholder has a random ID from a range that clients do not use, so that
/// no other reply is mistaken for its reply. Used on the connection's event loop.
final class PendingRefusals {
  private static let placeholderIDs: ClosedRange<Int> = -2_147_000_000 ... -1_000_000_001
  private static let maximumCount = 4096
  private static let maximumReasonBytes = 512

  private var pending: [Int: CommandError] = [:]

  var isEmpty: Bool { pending.isEmpty }

  /// Registers an error.
  ///
  /// - Returns: The ID for its placeholder, or nil if too many errors are pending.
  func add(_ rejection: CommandError) -> Int? {
    guard pending.count < Self.maximumCount else { return nil }
    var id = Int.random(in: Self.placeholderIDs)
    while pending[id] != nil { id = Int.random(in: Self.placeholderIDs) }
    let reason = rejection.reason.utf8.prefix(Self.maximumReasonBytes)
    pending[id] = CommandError(
      id: rejection.id, code: rejection.code, reason: String(decoding: reason, as: UTF8.self))
    return id
  }

  /// Replaces a placeholder's reply with its error, which is then no longer pending.
  ///
  /// - Parameters:
  ///   - message: A whole message from the browser.
  ///   - depth: The number of `Target.receivedMessageFromTarget` events that enclose it.
  /// - Returns: The message for the client, or nil if it holds no placeholder's reply.
  func resolve(in message: [UInt8], depth: Int = 0) -> [UInt8]? {
    guard let root = try? JSONDocument(parsing: message).root else { return nil }
    if let id = (try? root.field("id"))?.integer {
      guard var rejection = pending.removeValue(forKey: id) else { return nil }
      rejection.session = (try? root.field("sessionId"))?.string
      return Array(rejection.reply.utf8)
    }
    guard depth < CommandRules.maximumDepth,
      (try? root.field("method"))?.string == "Target.receivedMessageFromTarget",
      let node = try? root.field("params", "message"), let inner = node.string,
      let resolved = resolve(in: Array(inner.utf8), depth: depth + 1)
    else { return nil }
    var writer = JSONWriter()
    writer.string(String(decoding: resolved, as: UTF8.self))
    var changed = message
    changed.replaceSubrange(node.rawBytes.startIndex..<node.rawBytes.endIndex, with: writer.bytes)
    return changed
  }
}
