package import ArgumentParser
package import HTTPClient
import LLMProtocols
package import ServiceKit

/// The options for the upstream providers.
package struct ProviderOptions: ParsableArguments, Sendable {
  @Option(
    "openai-base-url",
    .string(allowed: "http://host:port/path or https://…, without user, query and fragment") {
      HTTPOrigin.parse($0) != nil
    }, help: "The provider's base URL.")
  private var baseURL = "https://api.openai.com/v1"

  @Option(
    secret: "openai-api-key",
    help: "A file with the provider's API key. Alternatively, set OPENAI_API_KEY.")
  private var key: Secret?

  @Option("openai-api-type", .choice, help: "The provider's API type: openai or azure.")
  private var style = ProviderConfiguration.Style.openai

  @Option(
    "openai-api-version", .string, help: "Azure's api-version parameter (default: 2024-10-21).")
  private var apiVersion: String?

  @Option(
    "upstream-profile",
    OptionFormat<ProviderProfile>(
      allowed: "one of \(ProviderConfiguration.profileNames)",
      completion: .list(ProviderProfile.all.map(\.name))
    ) { ProviderProfile(named: $0) },
    help: """
      The provider's profile: \(ProviderConfiguration.profileNames) (default: detected from the \
      base URL).
      """)
  private var profile: ProviderProfile?

  @Option(
    "upstream-apis", .list(of: ProviderConfiguration.apiNames) { ModelAPI(rawValue: $0) },
    help: """
      The APIs that the provider speaks, separated by commas: \(ProviderConfiguration.apiNames) \
      (default: those of its profile).
      """)
  private var apis: [ModelAPI]?

  @Option(
    "upstreams", .file,
    help: "A JSON file of providers, instead of a single one. Changes apply without a restart.")
  private var upstreamsFile: String?

  @Option("model", .string, help: "The model for requests that name none.")
  package var model: String?

  @Option(
    "https-proxy", .proxy,
    help: """
      An HTTP proxy for HTTPS providers, as http://host:port. HTTPS_PROXY may also contain a user \
      and a password.
      """)
  private var proxyURL: String?

  @Option("no-proxy", .string, help: "Hosts that bypass the proxy: names, addresses, ranges, or *.")
  private var proxyExceptions: String?

  @Option(
    "upstream-timeout", .duration(in: .milliseconds(100)...(.seconds(86_400))),
    help: "How long the provider may take to begin a response.")
  private var responseTimeout = ProviderConfiguration.defaultResponseTimeout

  @Option(
    "upstream-idle-timeout", .duration(in: .milliseconds(100)...(.seconds(86_400))),
    help: "How long the provider may send nothing during a response.")
  private var idleTimeout = ProviderConfiguration.defaultIdleTimeout

  @Option(
    "upstream-max-concurrent", .integer(in: 1...1_000_000),
    help: "The most requests in flight at a provider, per replica. Others wait (default: no limit)."
  )
  private var maximumConcurrent: Int?

  package init() {}

  private var proxy: HTTPProxy? { proxyURL.flatMap { HTTPProxy($0) } }

  /// The proxy for HTTPS providers; `nil` connects directly.
  package var proxies: ProxyRules? { proxy.map { ProxyRules($0, except: proxyExceptions ?? "") } }

  package func validate() {
    // Reject credentials in a flag, because every local user can see process arguments.
    if proxy?.hasCredentials == true, proxyURL != OptionContext.variable("HTTPS_PROXY") {
      OptionContext.reject("https-proxy", value: nil, allowed: OptionFormat.proxy.allowed)
    }
  }

  /// Returns the providers in failover order, and the file that they came from, if any.
  package func load() throws(UsageError) -> (
    providers: [ProviderConfiguration], file: ProvidersFile?
  ) {
    var provider = ProviderConfiguration(name: "default", baseURL: baseURL)
    if let key { provider.keys = [.init(secret: key)] }
    provider.style = style
    provider.apiVersion = apiVersion
    provider.profile = profile
    provider.apis = apis
    provider.maximumConcurrent = maximumConcurrent
    provider.responseTimeout = responseTimeout
    provider.idleTimeout = idleTimeout
    guard let path = upstreamsFile else { return ([provider], nil) }
    var file = ProvidersFile(
      path: path, defaults: provider, environment: ProcessEnvironment.current)
    do {
      let providers = try file.load()
      return (providers, file)
    } catch {
      throw UsageError("upstreams", value: path, allowed: "a valid upstreams file (\(error))")
    }
  }
}

extension OptionFormat<String> {
  fileprivate static var proxy: Self {
    Self(
      allowed: "http://host:port, in the environment also http://user:password@host:port "
        + "with reserved characters percent-encoded, such as %40",
      isSensitive: true
    ) { HTTPProxy($0) == nil ? nil : $0 }
  }
}
