import HTTPClient
import Redis
import ResumableStreams
import ServiceKit

/// The validated settings of the gateway. `GatewayOptions` creates them.
package struct GatewayConfiguration: Sendable {
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 8080)
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8081)
  var gracePeriod = Duration.seconds(10)
  /// How long to keep accepting requests after SIGTERM.
  var lameDuck = Duration.seconds(1)
  /// How long a stream may be idle before the client gets a keep-alive comment.
  var keepAliveInterval = Duration.seconds(15)
  /// In failover order.
  var providers: [ProviderConfiguration] = []
  /// The file that `providers` came from, if any.
  var providersFile: ProvidersFile?
  /// The proxy for HTTPS providers; `nil` connects directly.
  var proxies: ProxyRules?
  /// The model for requests that name none.
  var model: String?
  /// Whether to take the user from the header that the service mesh sets.
  var trustsUserHeader = false
  var keysFile: String?
  /// Whether to serve requests that have neither an API key nor a mesh user.
  var allowsAnonymous = false
  /// Rejects requests from web pages. It is set when no API keys are configured and only the
  /// loopback address protects the server.
  var rejectsBrowserOrigins = false
  /// Whether to allow requests whose usage cannot be counted; see `UncountedOperation`.
  var allowsUncounted = false
  /// The default token budget per user. Coding clients send their whole context with each request,
  /// so it allows 200,000 tokens every three seconds.
  var tokensPerInterval = 250_000_000
  var interval = Duration.seconds(3600)
  var pricesFile: String?
  /// The default budget in money per user and `budgetPeriod`; `nil` means no limit.
  var budget: Money?
  var budgetPeriod = Period.Length.month
  /// The limits of the buffer for resumable streams.
  var buffer = BufferLimits()
  /// Limits on streamed responses that continue after their client disconnects.
  var unattended = UnattendedStreams.Limits()
  var breaker = CircuitConfiguration()
  /// The service tier that replaces OpenAI's cheaper `flex` tier while the circuit breaker is open.
  var fallbackTier = "auto"
  /// `nil` keeps all state in memory.
  var redis: RedisConfiguration?
  /// Settings for agent models, which the gateway serves itself by calling tools in a loop.
  var agents = AgentConfiguration()
  var maximumBodyBytes = 32 << 20
  /// The limit on all buffered request bodies together.
  var maximumBodyBytesInFlight = 256 << 20
  var maximumConnections = 16_384

  /// How long tokens stay reserved for a request whose usage is never reported.
  var maximumResponseTime: Duration {
    let timeouts = providers.map { $0.responseTimeout + $0.idleTimeout }
    return timeouts.max() ?? .seconds(900)
  }
}
