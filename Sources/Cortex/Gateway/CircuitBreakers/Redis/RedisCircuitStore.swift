package import Redis

/// A circuit on a Redis server, for all who name it alike.
///
/// Its owner runs the client. A server that loses its data leaves a closed circuit.
package struct RedisCircuitStore: CircuitStore {
  private let client: RedisClient
  let keys: [String]
  private let time: @Sendable () -> Int64?

  /// - Parameters:
  ///   - name: of the circuit, from a closed set: `flex`.
  ///   - prefix: in front of every key in Redis.
  package init(client: RedisClient, name: String, prefix: String = "cortex:") {
    self.init(client: client, name: name, prefix: prefix) { nil }
  }

  /// - Parameter time: in place of the server's clock, in milliseconds, for tests; nil: the server's.
  init(
    client: RedisClient, name: String, prefix: String, time: @escaping @Sendable () -> Int64?
  ) {
    self.client = client
    self.time = time
    keys = ["state", "latencies"].map { "\(prefix){circuit:\(name)}:\($0)" }
  }

  package func ask(
    _ question: Circuit.Question, _ rules: CircuitRules, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Answer {
    let reply: RESPValue
    do throws(RedisError) {
      reply = try await client.evaluate(
        question.script, keys: keys, arguments: question.arguments(rules, time: time()),
        timeout: timeout)
    } catch {
      throw CircuitStoreError(
        error.kind == .cancelled ? .cancelled : .unavailable, "the shared circuit did not answer",
        cause: error)
    }
    guard let answer = Circuit.Answer(reply) else {
      throw CircuitStoreError(
        .malformed, "\(client.address) answered the script '\(question.script.name)' unlike it")
    }
    return answer
  }
}

extension Circuit.Question {
  fileprivate var script: RedisScript {
    switch self {
    case .admit: RedisCircuitScripts.admit
    case .renew: RedisCircuitScripts.renew
    case .settle: RedisCircuitScripts.settle
    case .look: RedisCircuitScripts.look
    }
  }

  fileprivate func arguments(_ rules: CircuitRules, time: Int64?) -> [RESPArgument] {
    var arguments: [RESPArgument] = [
      time.map { .integer($0) } ?? "", .integer(rules.openLength), .integer(rules.leaseLength),
    ]
    switch self {
    case .admit, .look: break
    case .renew(let era): arguments.append(.integer(era))
    case .settle(let era, let outcome):
      arguments += [
        .integer(era), "", .integer(rules.windowLength), .integer(Int64(rules.failures)),
        .integer(rules.slotLength), .integer(CircuitRules.slots),
        .integer(Int64(rules.minimumSamples)), "\(rules.slowShare)", "\(rules.slowScore)",
        .integer(Int64(rules.samples)), .integer(Int64(rules.kinds)),
      ]
      switch outcome {
      case .abandoned: arguments[4] = "abandoned"
      case .failure: arguments[4] = "failure"
      case .success(let kind, let latency):
        arguments[4] = "success"
        arguments += [.string(kind.text), .integer(LatencySamples.bounded(latency.milliseconds))]
      }
    }
    return arguments
  }
}

extension Circuit.Answer {
  /// Nil: that is no answer of the scripts.
  fileprivate init?(_ reply: RESPValue) {
    guard let numbers = reply.array?.compactMap(\.integer), numbers.count == 4,
      let verdict = Circuit.Verdict(rawValue: Int(numbers[0])),
      let state = Circuit.State(rawValue: Int(numbers[2])), numbers[1] >= 0, numbers[3] >= 0
    else { return nil }
    self.init(verdict: verdict, era: numbers[1], state: state, wait: numbers[3])
  }
}
