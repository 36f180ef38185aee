package import ArgumentParser
import ServiceKit

/// Flags for the circuit breaker that guards `service_tier: flex`, OpenAI's cheaper, slower tier.
package struct BreakerOptions: ParsableArguments {
  @Option(
    help: """
      The number of failed requests with service_tier flex that opens the circuit breaker. \
      Unusually slow responses also open it (default: 3).
      """)
  package var flexCircuitBreakerFailureThreshold: String?

  @Option(help: "The window in which failures are counted, in seconds (default: 120).")
  package var flexCircuitBreakerWindowSeconds: String?

  @Option(help: "How long the breaker stays open, in seconds (default: 60).")
  package var flexCircuitBreakerOpenSeconds: String?

  @Option(
    help: """
      The service tier that replaces flex while the breaker is open. It usually costs more \
      (default: auto).
      """)
  package var flexCircuitBreakerFallbackTier: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout GatewayConfiguration) {
    configuration.breaker.failureThreshold = reader.integer(
      "flex-circuit-breaker-failure-threshold", flag: flexCircuitBreakerFailureThreshold,
      default: configuration.breaker.failureThreshold, in: 1...1000)
    configuration.breaker.window = .seconds(
      reader.integer(
        "flex-circuit-breaker-window-seconds", flag: flexCircuitBreakerWindowSeconds,
        default: 120, in: 1...86_400))
    configuration.breaker.openDuration = .seconds(
      reader.integer(
        "flex-circuit-breaker-open-seconds", flag: flexCircuitBreakerOpenSeconds, default: 60,
        in: 1...86_400))
    configuration.fallbackTier = reader.value(
      "flex-circuit-breaker-fallback-tier", flag: flexCircuitBreakerFallbackTier, default: "auto",
      allowed: "the name of a service tier other than flex"
    ) { $0.isEmpty || $0 == "flex" ? nil : $0 }
  }
}
