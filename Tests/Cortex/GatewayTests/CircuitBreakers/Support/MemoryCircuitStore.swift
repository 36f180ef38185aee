import Core
import Synchronization

@testable import Gateway

/// A shared circuit in memory, which a test can take away.
final class MemoryCircuitStore: CircuitStore {
  private struct State {
    var circuit: Circuit
    var failure: CircuitStoreError.Kind?
  }

  let time: TestTime
  let questions = Observed<[Circuit.Question]>([])
  private let state: Mutex<State>

  init(_ rules: CircuitRules = CircuitRules(), time: TestTime) {
    self.time = time
    state = Mutex(State(circuit: Circuit(rules)))
  }

  /// From now on each question fails so; nil: it is back.
  func fail(_ kind: CircuitStoreError.Kind?) { state.withLock { $0.failure = kind } }

  func ask(
    _ question: Circuit.Question, _ rules: CircuitRules, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Answer {
    questions.update { $0.append(question) }
    let now = time.now.milliseconds
    let answer = state.withLock { state in
      state.failure == nil ? state.circuit.ask(question, at: now) : nil
    }
    if let answer { return answer }
    throw CircuitStoreError(state.withLock { $0.failure } ?? .unavailable, "taken away by the test")
  }
}
