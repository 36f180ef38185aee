import Core
import Synchronization
import TestSupport

@testable import Gateway

/// An in-memory circuit store with failure injection.
final class MemoryCircuitStore: CircuitStore {
  private struct State {
    var circuit: Circuit
    var failure: CircuitStoreError.Kind?
  }

  let time: ManualTime
  let commands = Observed<[Circuit.Command]>([])
  private let state: Mutex<State>

  init(_ configuration: CircuitConfiguration = CircuitConfiguration(), time: ManualTime) {
    self.time = time
    state = Mutex(State(circuit: Circuit(configuration)))
  }

  /// Makes every command fail with `kind`, or succeed again for `nil`.
  func fail(_ kind: CircuitStoreError.Kind?) { state.withLock { $0.failure = kind } }

  func apply(
    _ command: Circuit.Command, _ configuration: CircuitConfiguration, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Reply {
    commands.update { $0.append(command) }
    let now = time.now.millisecondsRoundedDown
    let reply = state.withLock { state in
      state.failure == nil ? state.circuit.apply(command, at: now) : nil
    }
    if let reply { return reply }
    throw CircuitStoreError(
      kind: state.withLock { $0.failure } ?? .unavailable, message: "injected failure")
  }
}
