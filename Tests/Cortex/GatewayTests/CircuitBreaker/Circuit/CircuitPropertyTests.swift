import TestSupport
import Testing

@testable import Gateway

@Suite struct CircuitPropertyTests {
  @Test(arguments: 1...UInt64(Soak.size(2, soaking: 8))) func matchesTheReferenceModel(part: UInt64)
  {
    var decisions: [Circuit.Decision: Int] = [:]
    var states: [Circuit.State: Int] = [:]
    var openedBySlowness = 0
    for seed in part * 1000..<part * 1000 + 40 {
      var schedule = CircuitSchedule(seed: seed, mayGoBack: false)
      var circuit = Circuit(schedule.configuration)
      var model = CircuitModel(schedule.configuration)
      for number in 0..<500 {
        let step = schedule.next()
        let reply = circuit.apply(step.command, at: step.now)
        let expected = model.apply(step.command, at: step.now)
        schedule.observe(reply, to: step)
        guard reply == expected else {
          Issue.record("seed \(seed), step \(number), \(step): \(reply), not \(expected)")
          return
        }
        decisions[reply.decision, default: 0] += 1
        states[reply.state, default: 0] += 1
        if case .report(_, .success) = step.command, reply.decision == .accepted,
          reply.state == .open
        {
          openedBySlowness += 1
        }
      }
    }
    // The schedules reach every decision and state.
    for decision in [.rejected, .accepted, .probe] as [Circuit.Decision] {
      #expect(decisions[decision, default: 0] > 100)
    }
    for state in [.closed, .halfOpen, .open] as [Circuit.State] {
      #expect(states[state, default: 0] > 200)
    }
    #expect(openedBySlowness > 10)
  }

  /// Invariants that do not depend on the model, and hold even if the clock goes backward.
  @Test(arguments: 1...UInt64(Soak.size(2, soaking: 8))) func neverHasTwoProbes(part: UInt64) {
    for seed in part * 1000..<part * 1000 + 40 {
      var schedule = CircuitSchedule(seed: seed, mayGoBack: true)
      let configuration = schedule.configuration
      var circuit = Circuit(configuration)
      var probe: (epoch: Int64, renewed: Int64)?
      var wasClosed = true
      var lastEpoch: Int64 = 0
      for _ in 0..<500 {
        let step = schedule.next()
        let reply = circuit.apply(step.command, at: step.now)
        schedule.observe(reply, to: step)
        #expect(reply.epoch >= lastEpoch)
        lastEpoch = reply.epoch
        // If the clock went backward, the lease runs from the new time.
        if let known = probe, step.now < known.renewed { probe?.renewed = step.now }
        switch step.command {
        case .admit where reply.decision == .probe:
          if let probe {
            #expect(
              step.now >= probe.renewed + configuration.leaseMilliseconds,
              "seed \(seed): two probes")
          }
          #expect(reply.state == .halfOpen)
          probe = (reply.epoch, step.now)
        case .admit where reply.decision == .accepted: #expect(reply.state == .closed)
        case .renew(let epoch) where reply.decision == .accepted:
          #expect(epoch == probe?.epoch)
          probe?.renewed = step.now
        case .report(let epoch, let outcome) where epoch == probe?.epoch:
          if case .success = outcome { #expect(reply.state == .closed) }
          if case .failure = outcome { #expect(reply.state == .open) }
          #expect(reply.decision == .accepted)
          probe = nil
        default:
          // Only a successful probe closes the circuit.
          #expect(wasClosed || reply.state != .closed, "seed \(seed): closed without a probe")
        }
        wasClosed = reply.state == .closed
      }
    }
  }

  @Test func stateStaysBounded() {
    var schedule = CircuitSchedule(seed: 7, mayGoBack: true)
    var circuit = Circuit(schedule.configuration)
    for _ in 0..<20_000 {
      let step = schedule.next()
      schedule.observe(circuit.apply(step.command, at: step.now), to: step)
      #expect(circuit.failures.count < schedule.configuration.failureThreshold)
      #expect(circuit.calls.slots.count <= 12)
      #expect(circuit.latencies.entries.count <= schedule.configuration.maximumKinds)
    }
    for entry in circuit.latencies.entries.values {
      #expect(entry.samples.values.count <= schedule.configuration.samplesPerKind)
    }
  }
}
