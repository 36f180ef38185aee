import TestSupport
import Testing

@testable import Gateway

@Suite struct CircuitPropertyTests {
  @Test(arguments: 1...UInt64(Soak.size(2, soaking: 8))) func doesWhatTheModelDoes(part: UInt64) {
    var verdicts: [Circuit.Verdict: Int] = [:]
    var states: [Circuit.State: Int] = [:]
    var openedBySlowness = 0
    for seed in part * 1000..<part * 1000 + 40 {
      var schedule = CircuitSchedule(seed: seed, mayGoBack: false)
      var circuit = Circuit(schedule.rules)
      var model = CircuitModel(schedule.rules)
      for number in 0..<500 {
        let step = schedule.next()
        let answer = circuit.ask(step.question, at: step.now)
        let expected = model.ask(step.question, at: step.now)
        schedule.heard(answer, to: step)
        guard answer == expected else {
          Issue.record("seed \(seed), step \(number), \(step): \(answer), not \(expected)")
          return
        }
        verdicts[answer.verdict, default: 0] += 1
        states[answer.state, default: 0] += 1
        if case .settle(_, .success) = step.question, answer.verdict == .yes, answer.state == .open
        {
          openedBySlowness += 1
        }
      }
    }
    // The schedules come everywhere.
    for verdict in [.no, .yes, .probe] as [Circuit.Verdict] {
      #expect(verdicts[verdict, default: 0] > 100)
    }
    for state in [.closed, .halfOpen, .open] as [Circuit.State] {
      #expect(states[state, default: 0] > 200)
    }
    #expect(openedBySlowness > 10)
  }

  /// What must hold whatever the model says; also when the clock is set back.
  @Test(arguments: 1...UInt64(Soak.size(2, soaking: 8))) func neverHasTwoProbes(part: UInt64) {
    for seed in part * 1000..<part * 1000 + 40 {
      var schedule = CircuitSchedule(seed: seed, mayGoBack: true)
      let rules = schedule.rules
      var circuit = Circuit(rules)
      var probe: (era: Int64, renewed: Int64)?
      var wasClosed = true
      var lastEra: Int64 = 0
      for _ in 0..<500 {
        let step = schedule.next()
        let answer = circuit.ask(step.question, at: step.now)
        schedule.heard(answer, to: step)
        #expect(answer.era >= lastEra)
        lastEra = answer.era
        // An earlier time than that of the renewal: the lease may end in its length from now on.
        if let known = probe, step.now < known.renewed { probe?.renewed = step.now }
        switch step.question {
        case .admit where answer.verdict == .probe:
          if let probe {
            #expect(step.now >= probe.renewed + rules.leaseLength, "seed \(seed): two probes")
          }
          #expect(answer.state == .halfOpen)
          probe = (answer.era, step.now)
        case .admit where answer.verdict == .yes: #expect(answer.state == .closed)
        case .renew(let era) where answer.verdict == .yes:
          #expect(era == probe?.era)
          probe?.renewed = step.now
        case .settle(let era, let outcome) where era == probe?.era:
          if case .success = outcome { #expect(answer.state == .closed) }
          if case .failure = outcome { #expect(answer.state == .open) }
          #expect(answer.verdict == .yes)
          probe = nil
        default:
          // Nothing but the success of the one probe closes it.
          #expect(wasClosed || answer.state != .closed, "seed \(seed): closed without a probe")
        }
        wasClosed = answer.state == .closed
      }
    }
  }

  @Test func isBoundedWhateverComes() {
    var schedule = CircuitSchedule(seed: 7, mayGoBack: true)
    var circuit = Circuit(schedule.rules)
    for _ in 0..<20_000 {
      let step = schedule.next()
      schedule.heard(circuit.ask(step.question, at: step.now), to: step)
      #expect(circuit.failures.count < schedule.rules.failureThreshold)
      #expect(circuit.calls.slots.count <= 12)
      #expect(circuit.latencies.entries.count <= schedule.rules.maximumKinds)
    }
    for entry in circuit.latencies.entries.values {
      #expect(entry.samples.values.count <= schedule.rules.samplesPerKind)
    }
  }
}
