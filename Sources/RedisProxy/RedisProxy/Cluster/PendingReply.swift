import NIOCore
import RedisCommands
import RedisUpstream

/// One position among a client's replies on a cluster. It is a class, because copies would cost more
/// than the allocation.
final class PendingReply {
  let command: ByteBuffer
  let entry: CommandInfo
  /// The memory that the command takes, in bytes.
  let commandSize: Int
  let isSuppressed: Bool
  let startedAt: NIODeadline
  var bytes: ByteBuffer?
  /// The connection on which the command is in flight, while no `SlotQueue` knows of it.
  var directConnection: RequestConnection?
  /// Gets the outcome of a direct command that a queue has taken over.
  var receive: ((RequestConnection.Outcome) -> Void)?

  init(to command: ByteBuffer, entry: CommandInfo, size: Int, isSuppressed: Bool, now: NIODeadline)
  {
    self.command = command
    self.entry = entry
    commandSize = size
    self.isSuppressed = isSuppressed
    startedAt = now
  }
}
