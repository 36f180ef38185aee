import ArgumentParser
import ServiceKit

/// The options for the circuit breaker that guards `service_tier: flex`, OpenAI's cheaper, slower
/// tier.
struct BreakerOptions: ParsableArguments {
  @Option(
    "flex-circuit-breaker-failure-threshold", .integer(in: 1...1000),
    help: """
      The number of failed requests with service_tier flex that opens the circuit breaker. \
      Unusually slow responses also open it.
      """)
  private var failureThreshold = CircuitConfiguration().failureThreshold

  @Option(
    "flex-circuit-breaker-window-seconds", .seconds(in: 1...86_400),
    help: "The window in which failures are counted, in seconds.")
  private var window = CircuitConfiguration().window

  @Option(
    "flex-circuit-breaker-open-seconds", .seconds(in: 1...86_400),
    help: "How long the breaker stays open, in seconds.")
  private var openDuration = CircuitConfiguration().openDuration

  @Option(
    "flex-circuit-breaker-fallback-tier",
    .string(allowed: "the name of a service tier other than flex") { !$0.isEmpty && $0 != "flex" },
    help: "The service tier that replaces flex while the breaker is open. It usually costs more.")
  var fallbackTier = "auto"

  var circuit: CircuitConfiguration {
    var circuit = CircuitConfiguration()
    circuit.failureThreshold = failureThreshold
    circuit.window = window
    circuit.openDuration = openDuration
    return circuit
  }
}
