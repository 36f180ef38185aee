import Core
import Redis
import ServiceKit

/// Decides from probes of Redis whether the gateway is ready.
///
/// It is not ready until Redis has worked once, or while Redis keeps refusing its settings. It stays
/// ready through an outage, which would otherwise take all replicas out of service.
struct RedisHealth {
  /// A failover or the rotation of a password can cause refusals for a moment.
  private static let refusalTolerance = Duration.seconds(30)

  private(set) var health = Health.unhealthy("it has not replied yet")
  private var hasWorked = false
  private var refusedSince: Duration?

  /// - Parameter failure: `nil` if the probe has succeeded.
  mutating func record(_ failure: RedisError?, at now: Duration) {
    health = .healthy
    guard let failure else {
      hasWorked = true
      refusedSince = nil
      return
    }
    let cause = failure.cause as? RedisError ?? failure
    let advice = Self.advice(for: cause)
    refusedSince = advice == nil ? nil : refusedSince ?? now
    if hasWorked, now - (refusedSince ?? now) < Self.refusalTolerance { return }
    var fallback = "check --redis-address, which needs rediss:// if the server requires TLS"
    if case .server = cause.kind { fallback = "the server must accept writes" }
    health = .unhealthy("\(cause); \(advice ?? fallback)")
  }

  /// Returns `nil` if the failure may end without a change of settings.
  private static func advice(for error: RedisError) -> String? {
    switch error.kind {
    case .server(code: "WRONGPASS"), .server(code: "NOAUTH"):
      "correct the user and password-file in --redis-address, or REDIS_PASSWORD"
    case .server(code: "NOPERM"),
      .server(code: "ERR") where error.message.contains("script"):
      "grant the user ~cortex:* +@read +@write +@scripting +@connection +time"
    case .server(code: "READONLY"): "set --redis-address to the primary"
    case .server(code: "CLUSTER"), .server(code: "SENTINEL"):
      "put redis-proxy in front of it, and set --redis-address to the proxy"
    case .configuration: "correct the files in --redis-address"
    case _ where error.message.hasPrefix("TLS"): "check the scheme and ca-file of --redis-address"
    default: nil
    }
  }
}
