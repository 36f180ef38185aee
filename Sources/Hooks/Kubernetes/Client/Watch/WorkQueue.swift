package import Core
import HeapModule
import Synchronization

/// The keys that a controller has to reconcile, now or later, like client-go's work queue.
///
/// It merges repeats, and never runs one key twice at once. Namespaces take turns, and each has only
/// a few of the workers, so the backlog of one does not delay another.
///
/// ```swift
/// let queue = WorkQueue<NamespacedKey>(time: time, namespace: \.namespace)
/// queue.add(key)
/// try await queue.run { key in await reconcile(key) }
/// ```
package final class WorkQueue<Key: Hashable & Sendable>: Sendable {
  /// The most keys that run at once, and the most of one namespace.
  package static var workers: Int { 64 }
  static var workersPerNamespace: Int { 8 }
  /// A namespace gets one poll in this time, so its polls become slower instead of more.
  static var pollSpacing: Duration { .milliseconds(10) }
  /// Polls after a shorter delay are spaced separately, so that they do not wait for the others.
  private static var promptDelay: Duration { .milliseconds(300) }
  /// How many polls can be due together without being spaced, and the longest that one is put off.
  private static var pollBurst: Int { 100 }
  private static var maximumPollDelay: Duration { .seconds(60) }
  /// The least time before a key runs again without a change.
  private static var minimumDelay: Duration { .milliseconds(10) }

  private struct Lane: Hashable {
    let namespace: String
    let isPrompt: Bool
  }

  private struct Timer: Comparable {
    var at: Duration
    let key: Key
    let lane: Lane
    /// Whether it has been put off until its turn.
    var isSpaced = false

    static func < (left: Self, right: Self) -> Bool { left.at < right.at }
  }

  private struct State {
    var ready = FairQueue<Key>(limitPerKey: .max)
    /// The keys in ``ready``, and the running ones that have been added again.
    var added: Set<Key> = []
    var running: Set<Key> = []
    var runningByNamespace: [String: Int] = [:]
    /// Also has timers that ``timersByKey`` has replaced.
    var timers = Heap<Timer>()
    var timersByKey: [Key: Timer] = [:]
    var lastPolls: [Lane: Duration] = [:]
  }

  private let time: any TimeSource
  private let namespace: @Sendable (Key) -> String
  private let state = Mutex(State())
  private let wakeup = WakeupSignal()

  /// - Parameters:
  ///   - time: The clock of the due times. Each change cancels a sleep, which should free its timer.
  ///   - namespace: Returns on whose behalf a key runs.
  package init(time: any TimeSource, namespace: @escaping @Sendable (Key) -> String) {
    self.time = time
    self.namespace = namespace
  }

  /// Makes a key run soon. If it is running, it runs again afterwards.
  package func add(_ key: Key) {
    state.withLock { add(key, to: &$0) }
    wakeup.signal()
  }

  /// Runs the keys until the task is cancelled.
  ///
  /// - Parameter reconcile: Returns when the key must run again without a change, if it must. It can
  ///   also run earlier.
  /// - Throws: Only `CancellationError`.
  package func run(_ reconcile: @escaping @Sendable (Key) async -> Duration?) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      while true {
        try Task.checkCancellation()
        let now = time.now
        let (keys, nextTimer) = state.withLock { state in
          fireTimers(&state, now: now)
          return (start(&state), state.timers.min?.at)
        }
        for key in keys {
          group.addTask { self.finish(key, dueAt: await reconcile(key)) }
        }
        if let nextTimer {
          try await wakeup.wait(until: nextTimer, time: time)
        } else {
          try await wakeup.wait()
        }
      }
    }
  }

  private func add(_ key: Key, to state: inout State) {
    guard state.added.insert(key).inserted, !state.running.contains(key) else { return }
    _ = state.ready.append(key, for: namespace(key))
  }

  private func start(_ state: inout State) -> [Key] {
    var keys: [Key] = []
    while state.running.count < Self.workers,
      let (namespace, key) = state.ready.popFirst(where: { [counts = state.runningByNamespace] in
        counts[$0, default: 0] < Self.workersPerNamespace
      })
    {
      state.added.remove(key)
      state.running.insert(key)
      state.runningByNamespace[namespace, default: 0] += 1
      keys.append(key)
    }
    return keys
  }

  private func finish(_ key: Key, dueAt: Duration?) {
    let namespace = namespace(key)
    let now = time.now
    state.withLock { state in
      state.running.remove(key)
      let count = state.runningByNamespace[namespace, default: 1] - 1
      state.runningByNamespace[namespace] = count > 0 ? count : nil
      if state.added.remove(key) != nil { return add(key, to: &state) }
      guard let dueAt else { return state.timersByKey[key] = nil }
      let lane = Lane(namespace: namespace, isPrompt: dueAt - now < Self.promptDelay)
      if let old = state.timersByKey[key], old.at <= dueAt || old.isSpaced && old.lane == lane {
        return
      }
      set(Timer(at: max(dueAt, now + Self.minimumDelay), key: key, lane: lane), in: &state)
    }
    wakeup.signal()
  }

  private func set(_ timer: Timer, in state: inout State) {
    state.timersByKey[timer.key] = timer
    state.timers.insert(timer)
    if state.timers.count > 2 * state.timersByKey.count + 1024 {
      state.timers = Heap(state.timersByKey.values)
    }
  }

  private func fireTimers(_ state: inout State, now: Duration) {
    while var timer = state.timers.min, timer.at <= now {
      state.timers.removeMin()
      guard state.timersByKey[timer.key] == timer else { continue }
      state.timersByKey[timer.key] = nil
      if !timer.isSpaced { timer.at = takeTurn(in: timer.lane, &state, now: now) }
      if timer.at > now {
        timer.isSpaced = true
        set(timer, in: &state)
      } else {
        add(timer.key, to: &state)
      }
    }
    if state.lastPolls.count > 1024 { state.lastPolls = state.lastPolls.filter { $1 > now } }
  }

  private func takeTurn(in lane: Lane, _ state: inout State, now: Duration) -> Duration {
    let earliest = now - Self.pollSpacing * Self.pollBurst
    let next = max(state.lastPolls[lane] ?? earliest, earliest) + Self.pollSpacing
    state.lastPolls[lane] = min(next, now + Self.maximumPollDelay)
    return min(next, now + Self.maximumPollDelay)
  }
}
