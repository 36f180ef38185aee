import Testing

@testable import HTTPServer

@Suite struct ConnectionPoolTests {
  private final class Connection: Sendable {
    let name: String

    init(_ name: String) { self.name = name }
  }

  /// Adds connections whose group is their first letter and whose client is their first two, and
  /// returns those that were removed.
  private func removed(
    adding names: [String], limit: Int, limitPerClient: Int = .max, busy: Set<String> = []
  ) -> [String] {
    var pool = ConnectionPool<Connection>(limit: limit, limitPerClient: limitPerClient)
    var removed: [String] = []
    for name in names {
      let connection = pool.add(
        Connection(name), to: String(name.prefix(1)), client: String(name.prefix(2))
      ) { busy.contains($0.name) ? 1 : 0 }
      if let connection { removed.append(connection.name) }
    }
    return removed
  }

  @Test func aFloodReplacesOnlyItsOwnConnections() {
    let names = ["a1", "b1", "b2", "b3", "b4", "b5"]
    #expect(removed(adding: names, limit: 3) == ["b1", "b2", "b3"])
  }

  @Test func aNewGroupGetsRoomFromTheLargest() {
    #expect(removed(adding: ["a1", "b1", "b2", "b3", "c1", "d1"], limit: 4) == ["b1", "b2"])
  }

  @Test func ofEqualGroupsTheOneWithTheOldestConnectionMakesRoom() {
    #expect(removed(adding: ["c1", "a1", "b1", "d1", "e1"], limit: 3) == ["c1", "a1"])
  }

  @Test func theLowestRankGoesFirst() {
    let names = ["a1", "a2", "a3", "a4"]
    #expect(removed(adding: names, limit: 2, busy: ["a1", "a3"]) == ["a2", "a1"])
  }

  @Test func aClientAtItsLimitReplacesItsOwnConnection() {
    let names = ["ax1", "ay1", "ay2", "ay3", "ax2"]
    #expect(removed(adding: names, limit: 100, limitPerClient: 2) == ["ay1"])
  }

  @Test func oneGroupUsesTheWholePoolUntilAnotherNeedsRoom() {
    let names = ["a1", "a2", "a3", "a4"]
    #expect(removed(adding: names, limit: 4, limitPerClient: 1).isEmpty)
    #expect(removed(adding: names + ["b1", "b2"], limit: 4, limitPerClient: 1) == ["a1", "a2"])
  }

  @Test func aRemovedConnectionLeavesRoom() {
    var pool = ConnectionPool<Connection>(limit: 1)
    let first = Connection("first")
    _ = pool.add(first, to: "a")
    pool.remove(first)
    let second = pool.add(Connection("second"), to: "b")
    let third = pool.add(Connection("third"), to: "c")
    #expect(second == nil)
    #expect(third?.name == "second")
  }
}
