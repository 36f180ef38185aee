package import NIOCore
import RedisCommands
package import RedisUpstream

/// An error with which a node says that it has not run a command, but another attempt may.
package enum Redirection: Equatable {
  /// The slot belongs to another node.
  case moved(slot: Int, to: NodeAddress)
  /// The slot is being migrated, and the keys are no longer on this node.
  case ask(slot: Int, at: NodeAddress)
  case tryAgain

  /// Whole texts, because a script may return the same codes after it has written.
  private static let transientErrors: Set<String> = [
    "TRYAGAIN Multiple keys request during rehashing of slot",
    "CLUSTERDOWN The cluster is down",
    "CLUSTERDOWN The cluster is down and only accepts read commands",
    "CLUSTERDOWN Hash slot not served",
    "LOADING Redis is loading the dataset in memory",
    "LOADING Valkey is loading the dataset in memory",
    "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    "READONLY You can't write against a read only replica.",
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)",
  ]

  /// Returns nil for any other reply.
  package init?(_ reply: ByteBuffer, from sender: NodeAddress) {
    guard let text = reply.errorText else { return nil }
    if Self.transientErrors.contains(text) {
      self = .tryAgain
      return
    }
    let words = text.split(separator: " ")
    guard words.count == 3, let slot = Int(words[1]), (0..<HashSlot.count).contains(slot),
      let node = NodeAddress(words[2], namedBy: sender)
    else { return nil }
    switch words[0] {
    case "MOVED": self = .moved(slot: slot, to: node)
    case "ASK": self = .ask(slot: slot, at: node)
    default: return nil
    }
  }
}
