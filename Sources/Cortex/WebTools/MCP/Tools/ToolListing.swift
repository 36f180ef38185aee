import NIOCore

/// The list of tools as it was last read, and whether it still holds.
struct ToolListing: Sendable {
  private var list: (tools: MCPToolList, readAt: NIODeadline, change: Int)?
  /// How often the server has said that its tools have changed.
  private(set) var change = 0

  mutating func noteChange() { change += 1 }

  /// - Parameter change: the count from before it was read, since it may change meanwhile.
  mutating func keep(_ tools: MCPToolList, change: Int) { list = (tools, .now(), change) }

  func current(lifetime: Duration) -> MCPToolList? {
    guard let list, list.change == change, .now() - list.readAt < TimeAmount(lifetime) else {
      return nil
    }
    return list.tools
  }
}
