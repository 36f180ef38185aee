import NIOCore
import Synchronization

/// Events of one session, or of the browser, in the order in which they came. Ends when it is
/// forgotten.
///
/// A subscriber that is slower than the events loses none of them unnoticed and stops nobody else:
/// beyond its capacity it gets those that it has, and then `fellBehind`.
package final class CDPSubscription: Sendable {
  /// What waits for its subscriber.
  package struct Capacity: Sendable {
    package var events: Int
    /// Of their messages; one event more may.
    package var bytes: Int

    package init(events: Int = 1024, bytes: Int = 16 << 20) {
      self.events = events
      self.bytes = bytes
    }
  }

  private struct State {
    var events = CircularBuffer<CDPEvent>()
    var bytes = 0
    var waiters: [Pending<CDPEvent>] = []
    var end: CDPError?
  }

  /// Apart from the subscription, so that the hub does not keep that.
  private final class Queue: Sendable {
    let state = Mutex(State())
    let methods: Set<String>?
    let capacity: Capacity

    init(_ methods: Set<String>?, _ capacity: Capacity) {
      self.methods = methods
      self.capacity = capacity
    }

    func put(_ event: CDPEvent) {
      if let methods, !methods.contains(event.method) { return }
      state.withLock { state in
        while !state.waiters.isEmpty {
          if state.waiters.removeFirst().finish(.success(event)) { return }
        }
        guard state.end == nil else { return }
        if state.events.count >= capacity.events || state.bytes >= capacity.bytes {
          state.end = CDPError(
            .fellBehind, "\(state.events.count) events wait for their subscriber already")
        } else {
          state.events.append(event)
          state.bytes += event.length
        }
      }
    }

    func end(_ error: CDPError) {
      let waiters = state.withLock { state in
        if state.end == nil { state.end = error }
        defer { state.waiters = [] }
        return state.waiters
      }
      for waiter in waiters { waiter.finish(.failure(error)) }
    }
  }

  private let queue: Queue
  private let hub: CDPEventHub
  private let scope: CDPScope
  private let number: UInt64
  private let eventLoop: any EventLoop

  init(
    _ scope: CDPScope, _ methods: Set<String>?, _ capacity: Capacity, _ hub: CDPEventHub,
    _ eventLoop: any EventLoop
  ) {
    let queue = Queue(methods, capacity)
    self.queue = queue
    self.hub = hub
    self.scope = scope
    self.eventLoop = eventLoop
    number = hub.add(
      .init(receive: { queue.put($0) }, end: { queue.end($0) }), to: scope)
  }

  deinit { hub.remove(number, from: scope) }

  /// The next event.
  ///
  /// - Throws: `timedOut` and `cancelled`, after which it goes on; `fellBehind`, and what has ended
  ///   the session or the connection, after the events that came before.
  package func next(timeout: Duration? = nil) async throws(CDPError) -> CDPEvent {
    let deadline = timeout.map { NIODeadline.now() + TimeAmount($0) }
    let waiter = Pending<CDPEvent>()
    let outcome = queue.state.withLock { state -> Pending<CDPEvent>.Outcome? in
      if let event = state.events.popFirst() {
        state.bytes -= event.length
        return .success(event)
      }
      if let end = state.end { return .failure(end) }
      state.waiters.append(waiter)
      return nil
    }
    if let outcome { return try outcome.get() }
    defer { queue.state.withLock { state in state.waiters.removeAll { $0 === waiter } } }
    return try await waiter.value(until: deadline, on: eventLoop) { "waiting for an event" }
  }

  /// The next event that `matches`; those before it are dropped.
  package func first(
    timeout: Duration, where matches: (CDPEvent) -> Bool
  ) async throws(CDPError) -> CDPEvent {
    let end = ContinuousClock.now + timeout
    while true {
      let event = try await next(timeout: ContinuousClock.now.duration(to: end))
      if matches(event) { return event }
    }
  }
}
