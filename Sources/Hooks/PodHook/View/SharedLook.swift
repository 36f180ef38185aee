import Coordination
import Core
import ServiceLifecycle

/// One look at something slow for all who want to see it: never two at a time, never more than one a
/// second, none while nobody asks.
///
/// After a look that took long the pause is longer, so that looking takes a tenth of the time; but not
/// longer than ``longestPause``.
final class SharedLook<Value: Sendable>: Service {
  private struct State: Sendable {
    var value: Value
    var looks = 0
    var isWanted = false
    /// Until then there is nothing newer.
    var pausesUntil: Duration?
  }

  private let time: any MonotonicTime
  private let look: @Sendable (Value) async -> Value
  private let state: Observed<State>

  /// Between two looks.
  static var interval: Duration { .seconds(1) }
  static var longestPause: Duration { .seconds(30) }
  /// How long somebody waits for a look that is under way. Then there is what was seen before.
  static var patience: Duration { .seconds(2) }

  /// - Parameters:
  ///   - value: what is seen as long as nobody has looked.
  ///   - look: makes the next value out of the last one, by a deadline of its own.
  init(
    _ value: Value, time: any MonotonicTime, look: @escaping @Sendable (Value) async -> Value
  ) {
    self.time = time
    self.look = look
    state = Observed(State(value: value))
  }

  func run() async throws {
    await cancelWhenGracefulShutdown {
      while (try? await self.state.first { $0.isWanted ? true : nil }) != nil {
        await self.lookOnce()
        guard let end = self.state.current.pausesUntil,
          (try? await self.time.sleep(until: end)) != nil
        else { break }
      }
    }
  }

  private func lookOnce() async {
    let start = time.now
    let value = await look(state.current.value)
    let end = time.now
    state.update { state in
      state.value = value
      state.looks += 1
      state.isWanted = false
      state.pausesUntil = end + min(max(Self.interval, (end - start) * 9), Self.longestPause)
    }
  }

  /// What there is to see now: at most ``interval`` old, unless looking takes long.
  func current() async -> Value {
    let now = time.now
    let looks = state.update { state -> Int? in
      if let end = state.pausesUntil, now < end { return nil }
      state.isWanted = true
      return state.looks
    }
    if let looks {
      await withTaskGroup(of: Void.self) { group in
        group.addTask { try? await self.time.sleep(until: now + Self.patience) }
        group.addTask { _ = try? await self.state.first { $0.looks > looks ? true : nil } }
        await group.next()
        group.cancelAll()
      }
    }
    return state.current.value
  }
}
