import Redis
import Synchronization
import TestSupport
import Testing

@testable import Gateway

/// Checks that the Redis scripts behave like `Circuit`.
@Suite(.timeLimit(.minutes(5))) struct CircuitAgreementTests {
  @Test(arguments: RedisKind.allCases) func scriptsMatchTheStateMachine(kind: RedisKind)
    async throws
  {
    try await withCircuitRedis(kind) { redis in
      for seed in 1...Soak.size(3, soaking: 60) {
        try await compare(seed: UInt64(seed), redis)
      }
    }
  }

  /// Tests one millisecond before, at and after each deadline, which random schedules rarely hit.
  @Test func scriptsMatchAtTimeBoundaries() async throws {
    try await withCircuitRedis { redis in
      for offset in [-1, 0, 1] as [Int64] {
        let time = Mutex<Int64>(1_700_000_000_000)
        let store = RedisCircuitStore(
          client: redis.clients[0], name: "offset \(offset)", prefix: "test:",
          time: { time.withLock { $0 } })
        var circuit = Circuit()
        func step(_ command: Circuit.Command, after wait: Int64 = 0) async throws {
          let now = time.withLock { time in
            time += wait
            return time
          }
          let reply = try await store.apply(command, circuit.configuration, timeout: .seconds(60))
          let expected = circuit.apply(command, at: now)
          try #require(reply == expected, "offset \(offset): \(command)")
          try await compareRecords(redis, store, circuit)
        }
        for _ in 0..<2 { try await step(.report(epoch: circuit.epoch, .failure)) }
        // One failure at the end of the window, and then enough to open the circuit in any case.
        try await step(.report(epoch: circuit.epoch, .failure), after: 120_000 + offset)
        for _ in 0..<3 { try await step(.report(epoch: circuit.epoch, .failure)) }
        try await step(.admit, after: 60_000 + offset)
        try await step(.admit)
        try await step(.currentState, after: 30_000 + offset)
        try await step(.admit)
        try await step(.renew(epoch: circuit.epoch))
        try await step(.report(epoch: circuit.epoch, .abandoned))
      }
    }
  }

  private func compare(seed: UInt64, _ redis: CircuitRedis) async throws {
    var schedule = CircuitSchedule(seed: seed, mayGoBack: true)
    let time = Mutex<Int64>(0)
    let store = RedisCircuitStore(
      client: redis.clients[0], name: "seed \(seed)", prefix: "test:",
      time: { time.withLock { $0 } })
    var circuit = Circuit(schedule.configuration)
    for number in 0..<250 {
      let step = schedule.next()
      time.withLock { $0 = step.now }
      let reply = try await store.apply(step.command, schedule.configuration, timeout: .seconds(60))
      let expected = circuit.apply(step.command, at: step.now)
      schedule.observe(reply, to: step)
      try #require(reply == expected, "seed \(seed), step \(number): \(step)")
      if number % 10 == 0 { try await compareRecords(redis, store, circuit) }
    }
    try await compareRecords(redis, store, circuit)
  }

  /// Compares the stored state too.
  private func compareRecords(
    _ redis: CircuitRedis, _ store: RedisCircuitStore, _ circuit: Circuit
  ) async throws {
    let state = try await redis.hash(store.keys[0])
    #expect(state["era"].flatMap { Int64($0) } ?? 0 == circuit.epoch)
    #expect(state["opened"].flatMap { Int64($0) } == circuit.openedAt)
    #expect(state["probe"].flatMap { Int64($0) } == circuit.probeExpiry)
    let failures = circuit.failures.map { "\($0)" }.joined(separator: " ")
    #expect(state["failures"] ?? "" == failures)
    let calls = circuit.calls.slots.map { "\($0.index):\($0.total):\($0.slow)" }
    #expect(state["calls"] ?? "" == calls.joined(separator: " "))

    var latencies = try await redis.hash(store.keys[1])
    latencies["uses"] = nil
    var expected: [String: String] = [:]
    for (kind, entry) in circuit.latencies.entries {
      let numbers = [entry.lastUse] + entry.samples.values
      expected["kind \(kind.text)"] = numbers.map { "\($0)" }.joined(separator: " ")
    }
    #expect(latencies == expected)
  }
}
