/// Does the same for many, some at a time.
enum Crowd {
  private static let size = 8

  static func run<Item: Sendable>(
    _ items: [Item], _ body: @escaping @Sendable (Item) async -> Void
  ) async {
    await withTaskGroup(of: Void.self) { group in
      for (number, item) in items.enumerated() {
        if number >= size { await group.next() }
        group.addTask { await body(item) }
      }
    }
  }
}

/// Wakes one task that waits for work; a ring that comes before it waits counts.
struct Alarm: Sendable {
  private let rings: AsyncStream<Void>
  private let bell: AsyncStream<Void>.Continuation

  init() { (rings, bell) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1)) }

  func ring() { bell.yield() }

  /// - Throws: `CancellationError` when the task is cancelled.
  func wait() async throws {
    for await _ in rings { return }
    throw CancellationError()
  }
}
