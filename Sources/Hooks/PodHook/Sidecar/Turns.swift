import Coordination
import Core

/// Tells one who waits that it may be its turn, so that a pause between two questions ends at once.
struct Turns: Sendable {
  private let count = Observed(0)
  private let time: any MonotonicTime

  /// Runs `body` while `watch` tells of turns.
  static func listening<Result: Sendable>(
    _ time: any MonotonicTime,
    _ watch: @escaping @Sendable (_ onTurn: @escaping @Sendable () -> Void) async -> Void,
    _ body: (Turns) async throws -> Result
  ) async throws -> Result {
    let turns = Turns(time: time)
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await watch { turns.count.update { $0 += 1 } } }
      return try await body(turns)
    }
  }

  private init(time: any MonotonicTime) { self.time = time }

  /// How many turns there have been: to be read before the store is asked.
  var current: Int { count.current }

  /// Waits until there has been a turn since `seen`, or for `pause`, a little less or more.
  func wait(_ pause: Duration, since seen: Int) async throws {
    guard pause > .zero else { return }
    try await withThrowingTaskGroup(of: Void.self) { [count, time] group in
      defer { group.cancelAll() }
      group.addTask { try await time.sleep(for: pause * Double.random(in: 0.8...1.2)) }
      group.addTask { _ = try await count.first { $0 == seen ? nil : true } }
      try await group.next()
    }
  }
}
