/// The DevTools commands of one connection whose replies the server must read or replace.
///
/// Such a command goes to the browser with a random ID from a reserved range, so that no other
/// reply can be mistaken for its reply. Used on the connection's event loop.
final class PendingReplies {
  /// What a reply holds. Lists are filtered to the client's own items, and new IDs are recorded as
  /// the client's.
  enum Purpose: Hashable {
    case contexts
    case newContext
    case disposedContext(String)
    case targets
    case newTarget
    case window
    case browserSession
    /// Replace the reply with this error.
    case refusal(code: Int, reason: String)
  }

  static let reservedIDs: ClosedRange<Int> = -2_147_000_000 ... -1_000_000_001

  private static let maximumCount = 4096

  private var pending: [Int: (purpose: Purpose, client: Int?)] = [:]

  var isEmpty: Bool { pending.isEmpty }

  /// Returns a reserved ID that is not in use.
  func newID() -> Int {
    while true {
      let id = Int.random(in: Self.reservedIDs)
      if pending[id] == nil { return id }
    }
  }

  /// Registers a command.
  ///
  /// - Parameter client: The ID that the client gave the command.
  /// - Returns: The ID to send to the browser, or nil if too many replies are pending.
  func add(_ purpose: Purpose, client: Int?) -> Int? {
    guard pending.count < Self.maximumCount else { return nil }
    let id = newID()
    pending[id] = (purpose, client)
    return id
  }

  /// Removes and returns the entry for a reply.
  func take(_ id: Int) -> (purpose: Purpose, client: Int?)? { pending.removeValue(forKey: id) }
}
