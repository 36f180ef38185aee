/// The size limits of a ``RESPParser``, which bound the memory that a peer can make it use.
package struct RESPLimits: Sendable, Hashable {
  /// Bytes in one bulk string, or in all chunks of a streamed one.
  package var bulkLength: Int
  /// Bytes in one line, including the type byte and excluding CR LF.
  package var lineLength: Int
  /// The nesting depth of aggregates.
  package var depth: Int
  /// Children of one aggregate; a map entry counts as two.
  package var elementsPerAggregate: Int
  /// Children of all aggregates in one reply.
  package var elementsPerReply: Int
  /// Bytes in one reply, framing included.
  package var replyLength: Int

  package init(
    bulkLength: Int, lineLength: Int, depth: Int, elementsPerAggregate: Int,
    elementsPerReply: Int, replyLength: Int
  ) {
    self.bulkLength = bulkLength
    self.lineLength = lineLength
    self.depth = depth
    self.elementsPerAggregate = elementsPerAggregate
    self.elementsPerReply = elementsPerReply
    self.replyLength = replyLength
  }

  /// Limits for a trusted server: 64 MiB per string and about a million elements.
  package static let client = RESPLimits(
    bulkLength: 64 << 20, lineLength: 64 << 10, depth: 32, elementsPerAggregate: 1 << 20,
    elementsPerReply: 1 << 20, replyLength: 128 << 20)
}
