package import ArgumentParser
import HTTPClient
import LLMProtocols
import ServiceKit

/// Flags for the upstream providers.
package struct ProviderOptions: ParsableArguments {
  @Option(help: "The provider's base URL (default: https://api.openai.com/v1).")
  package var openaiBaseURL: String?

  @Option(
    help: "A file with the provider's API key. Alternatively, set OPENAI_API_KEY.",
    completion: .file())
  package var openaiAPIKeyFile: String?

  @Option(
    help: "The provider's API type: openai or azure (default: openai).",
    completion: .choices(of: ProviderConfiguration.Style.self))
  package var openaiAPIType: String?

  @Option(help: "Azure's api-version parameter (default: 2024-10-21).")
  package var openaiAPIVersion: String?

  @Option(
    help: """
      The provider's profile: \(ProviderConfiguration.profileNames) (default: detected from the \
      base URL).
      """,
    completion: .list(ProviderProfile.all.map(\.name)))
  package var upstreamProfile: String?

  @Option(
    help: """
      The APIs that the provider speaks, separated by commas: \(ProviderConfiguration.apiNames) \
      (default: those of its profile).
      """)
  package var upstreamApis: String?

  @Option(
    help: "A JSON file of providers, instead of a single one. Changes apply without a restart.")
  package var upstreams: String?

  @Option(help: "The model for requests that name none.")
  package var model: String?

  @Option(help: "A PEM file of the CAs to trust for providers.", completion: .file())
  package var sslCertFile: String?

  @Option(
    help: """
      An HTTP proxy for HTTPS providers, as http://host:port. HTTPS_PROXY may also contain a user \
      and a password.
      """)
  package var httpsProxy: String?

  @Option(help: "Hosts that bypass the proxy: names, addresses, ranges, or *.")
  package var noProxy: String?

  @Option(help: "How long the provider may take to begin a response (default: 10m).")
  package var upstreamTimeout: String?

  @Option(help: "How long the provider may send nothing during a response (default: 5m).")
  package var upstreamIdleTimeout: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout GatewayConfiguration) {
    let baseURL = reader.value(
      "openai-base-url", flag: openaiBaseURL, default: "https://api.openai.com/v1",
      allowed: "http://host:port/path or https://…, without user, query and fragment"
    ) { HTTPOrigin.parse($0) == nil ? nil : $0 }
    var provider = ProviderConfiguration(name: "default", baseURL: baseURL)
    if let key = reader.secret("openai-api-key", file: openaiAPIKeyFile) {
      provider.keys = [.init(secret: key)]
    }
    provider.style = reader.choice("openai-api-type", flag: openaiAPIType, default: .openai)
    provider.apiVersion = reader.string("openai-api-version", flag: openaiAPIVersion)
    provider.profile = reader.value(
      "upstream-profile", flag: upstreamProfile,
      allowed: "one of \(ProviderConfiguration.profileNames)", parse: ProviderProfile.init(named:))
    let apis = reader.list(
      "upstream-apis", flag: upstreamApis, default: [], of: ProviderConfiguration.apiNames,
      parse: ModelAPI.init)
    provider.apis = apis.isEmpty ? nil : apis
    provider.caFile = reader.string("ssl-cert-file", flag: sslCertFile)
    provider.responseTimeout = reader.duration(
      "upstream-timeout", flag: upstreamTimeout, default: provider.responseTimeout,
      in: .milliseconds(100)...(.seconds(86_400)))
    provider.idleTimeout = reader.duration(
      "upstream-idle-timeout", flag: upstreamIdleTimeout, default: provider.idleTimeout,
      in: .milliseconds(100)...(.seconds(86_400)))
    configuration.model = reader.string("model", flag: model)
    configuration.providers = [provider]
    configuration.agents.caFile = provider.caFile
    configuration.proxies = proxies(&reader)
    if let path = reader.string("upstreams", flag: upstreams) {
      var file = ProvidersFile(
        path: path, defaults: provider, environment: ProcessEnvironment.current)
      do {
        configuration.providers = try file.load()
        configuration.providersFile = file
      } catch {
        reader.reject("upstreams", value: path, allowed: "a valid upstreams file (\(error))")
      }
    }
  }

  private func proxies(_ reader: inout OptionReader) -> ProxyRules? {
    let exceptions = reader.string("no-proxy", flag: noProxy, default: "")
    guard let address = reader.string("https-proxy", flag: httpsProxy) else { return nil }
    // Reject credentials in a flag, because every local user can see process arguments.
    if let proxy = HTTPProxy(address), httpsProxy == nil || !proxy.hasCredentials {
      return ProxyRules(proxy, except: exceptions)
    }
    // Do not echo the value, which may contain a password.
    reader.reject(
      "https-proxy", value: nil,
      allowed: "http://host:port, in the environment also http://user:password@host:port "
        + "with reserved characters percent-encoded, such as %40")
    return nil
  }
}
