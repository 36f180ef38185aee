import Coordination
import Core
import ServiceLifecycle

/// Caches the result of an expensive read and refreshes it on demand.
///
/// Concurrent callers share one read, and reads are at least `interval` apart. After a slow read
/// the interval grows, up to `maximumInterval`, so that reading takes about 10 % of the time.
final class ThrottledSnapshot<Value: Sendable>: Service {
  private struct State: Sendable {
    var value: Value
    var generation = 0
    var isRequested = false
    /// Until this instant, callers get the cached value.
    var nextReadAt: Duration?
  }

  private let time: any TimeSource
  private let read: @Sendable (Value) async -> Value
  private let state: Observed<State>

  /// The minimum time between reads.
  static var interval: Duration { .seconds(1) }
  static var maximumInterval: Duration { .seconds(30) }
  /// How long a caller waits for a read before it gets the previous value.
  static var waitTimeout: Duration { .seconds(2) }

  /// - Parameters:
  ///   - value: The value before the first read.
  ///   - read: Produces the next value from the previous one. It must enforce its own deadline.
  init(
    _ value: Value, time: any TimeSource, read: @escaping @Sendable (Value) async -> Value
  ) {
    self.time = time
    self.read = read
    state = Observed(State(value: value))
  }

  func run() async throws {
    await cancelWhenGracefulShutdown {
      while (try? await self.state.first { $0.isRequested ? true : nil }) != nil {
        await self.refresh()
        guard let end = self.state.current.nextReadAt,
          (try? await self.time.sleep(until: end)) != nil
        else { break }
      }
    }
  }

  private func refresh() async {
    let start = time.now
    let value = await read(state.current.value)
    let end = time.now
    state.update { state in
      state.value = value
      state.generation += 1
      state.isRequested = false
      state.nextReadAt = end + min(max(Self.interval, (end - start) * 9), Self.maximumInterval)
    }
  }

  /// Returns the latest value, and first requests a new read if one is due.
  func current() async -> Value {
    let now = time.now
    let generation = state.update { state -> Int? in
      if let end = state.nextReadAt, now < end { return nil }
      state.isRequested = true
      return state.generation
    }
    if let generation {
      await withTaskGroup(of: Void.self) { group in
        group.addTask { try? await self.time.sleep(until: now + Self.waitTimeout) }
        group.addTask {
          _ = try? await self.state.first { $0.generation > generation ? true : nil }
        }
        await group.next()
        group.cancelAll()
      }
    }
    return state.current.value
  }
}
