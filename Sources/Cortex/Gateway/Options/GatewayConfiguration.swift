import HTTPClient
import Redis
import ResumableStreams
import ServiceKit

/// How cortex-api serves, and where its answers come from.
package struct GatewayConfiguration: Sendable {
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 8080)
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8081)
  var gracePeriod = Duration.seconds(10)
  var lameDuck = Duration.seconds(1)
  /// How long a stream may be idle before the client gets a keep-alive comment.
  var keepAliveInterval = Duration.seconds(15)
  /// In the order in which they are tried.
  var providers: [ProviderConfiguration] = []
  /// For providers on `https`; nil: they are reached directly.
  var proxies: ProxyRules?
  /// For requests that name none.
  var model: String?
  /// Takes the user from the header that the mesh sets.
  var trustsUserHeader = false
  var keysFile: String?
  /// Also who has no key, and whom the mesh does not name.
  var allowsAnonymous = false
  /// Nobody has said that everybody may ask; only this machine can.
  var rejectsBrowserOrigins = false
  /// Clients may have keys of the provider's, with which they go around this server.
  var allowsUncounted = false
  /// Tokens of one user in one interval.
  var tokensPerInterval = 100_000
  var interval = Duration.seconds(3600)
  /// What is kept of streams for clients that come back.
  var buffer = BufferLimits()
  var unattended = UnattendedStreams.Limits()
  var breaker = CircuitConfiguration()
  /// In place of `flex` while the breaker is open.
  var fallbackTier = "auto"
  /// Nil: everything is in memory.
  var redis: RedisConfiguration?
  var agents = AgentConfiguration()
  var maximumBodyBytes = 32 << 20
  /// Of all requests that wait for the beginning of their answer.
  var maximumBodyBytesInFlight = 256 << 20
  var maximumConnections = 16_384

  /// How long a budget is held for an answer that is never settled.
  var maximumResponseTime: Duration {
    let answers = providers.map { $0.answerTimeout + $0.idleTimeout }
    return answers.max() ?? .seconds(900)
  }
}

/// One provider of models.
struct ProviderConfiguration: Sendable {
  enum Style: String, CaseIterable, Sendable {
    case openai
    /// Models are deployments with paths of their own, and the key has a header of its own.
    case azure
  }

  /// For metrics and logs.
  var name: String
  /// Such as `https://api.openai.com/v1`.
  var baseURL: String
  var key: Secret?
  var style = Style.openai
  /// `api-version` of Azure.
  var apiVersion: String?
  /// Empty: all.
  var models: [ModelPattern] = []
  /// What the provider calls a model, by the name that clients use.
  var names: [String: String] = [:]
  /// PEM: who may sign its certificate; nil: whom the system trusts.
  var authorityFile: String?
  /// From the end of a request to the head of its answer.
  var answerTimeout = Duration.seconds(600)
  /// How long an answer may stand still.
  var idleTimeout = Duration.seconds(300)

  /// Whether it is to be asked for a model; nil: for none in particular.
  func serves(_ model: String?) -> Bool {
    guard !models.isEmpty, let model else { return true }
    return models.contains { $0.matches(model) }
  }
}
