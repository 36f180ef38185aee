import Redis

/// Keeps a circuit breaker's state in Redis, shared by all replicas that use the same name.
///
/// The caller runs the client. If the server loses its data, the circuit is closed.
struct RedisCircuitStore: CircuitStore {
  private let client: RedisClient
  let keys: [String]
  private let time: @Sendable () -> Int64?

  /// - Parameters:
  ///   - name: The name of the circuit, from a fixed set such as `flex`.
  ///   - prefix: The prefix of every Redis key.
  ///   - time: Replaces the server's clock in tests, in milliseconds.
  init(
    client: RedisClient, name: String, prefix: String = "cortex:",
    time: @escaping @Sendable () -> Int64? = { nil }
  ) {
    self.client = client
    self.time = time
    keys = ["state", "latencies"].map { "\(prefix){circuit:\(name)}:\($0)" }
  }

  func apply(
    _ command: Circuit.Command, _ configuration: CircuitConfiguration, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Reply {
    let value: RESPValue
    do throws(RedisError) {
      value = try await client.evaluate(
        command.script, keys: keys, arguments: command.arguments(configuration, time: time()),
        timeout: timeout)
    } catch {
      throw CircuitStoreError(
        kind: error.kind == .cancelled ? .cancelled : .unavailable,
        message: "the circuit store did not reply",
        cause: error)
    }
    guard let reply = Circuit.Reply(value) else {
      throw CircuitStoreError(
        kind: .malformed,
        message: "\(client.address) sent an unexpected reply to the script '\(command.script.name)'"
      )
    }
    return reply
  }
}

extension Circuit.Command {
  fileprivate var script: RedisScript {
    switch self {
    case .admit: RedisCircuitScripts.admit
    case .renew: RedisCircuitScripts.renew
    case .report: RedisCircuitScripts.report
    case .currentState: RedisCircuitScripts.currentState
    }
  }

  fileprivate func arguments(_ configuration: CircuitConfiguration, time: Int64?) -> [RESPArgument]
  {
    var arguments: [RESPArgument] = [
      time.map { .integer($0) } ?? "", .integer(configuration.openMilliseconds),
      .integer(configuration.leaseMilliseconds),
    ]
    switch self {
    case .admit, .currentState: break
    case .renew(let epoch): arguments.append(.integer(epoch))
    case .report(let epoch, let outcome):
      arguments += [
        .integer(epoch), "", .integer(configuration.windowMilliseconds),
        .integer(Int64(configuration.failures)),
        .integer(configuration.slotMilliseconds), .integer(CircuitConfiguration.slots),
        .integer(Int64(configuration.minimumSamples)), "\(configuration.slowCallRatio)",
        "\(configuration.slowZScore)",
        .integer(Int64(configuration.samples)), .integer(Int64(configuration.kinds)),
      ]
      switch outcome {
      case .abandoned: arguments[4] = "abandoned"
      case .failure: arguments[4] = "failure"
      case .success(let kind, let latency):
        arguments[4] = "success"
        arguments += [
          .string(kind.text), .integer(LatencySamples.bounded(latency.millisecondsRoundedDown)),
        ]
      }
    }
    return arguments
  }
}

extension Circuit.Reply {
  /// Fails if the reply does not have the scripts' format.
  fileprivate init?(_ reply: RESPValue) {
    guard let numbers = reply.array?.compactMap(\.integer), numbers.count == 4,
      let decision = Circuit.Decision(rawValue: Int(numbers[0])),
      let state = Circuit.State(rawValue: Int(numbers[2])), numbers[1] >= 0, numbers[3] >= 0
    else { return nil }
    self.init(decision: decision, epoch: numbers[1], state: state, wait: numbers[3])
  }
}
