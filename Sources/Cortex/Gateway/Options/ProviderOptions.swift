package import ArgumentParser
import HTTPClient
import ServiceKit

/// Where answers come from.
package struct ProviderOptions: ParsableArguments {
  @Option(help: "The provider's API (default: https://api.openai.com/v1).")
  package var openaiBaseURL: String?

  @Option(
    help: "A file with the provider's key; OPENAI_API_KEY holds the key itself.",
    completion: .file())
  package var openaiAPIKeyFile: String?

  @Option(
    help: "openai, or azure for deployments of Azure (default: openai).",
    completion: .choices(of: ProviderConfiguration.Style.self))
  package var openaiAPIType: String?

  @Option(help: "The api-version of Azure (default: 2024-10-21).")
  package var openaiAPIVersion: String?

  @Option(help: "A JSON file with several providers, tried in order, in place of the one above.")
  package var upstreams: String?

  @Option(help: "The model of requests that name none.")
  package var model: String?

  @Option(help: "A PEM file: who may sign the provider's certificate.", completion: .file())
  package var sslCertFile: String?

  @Option(
    help: """
      An HTTP proxy for providers on https, as http://host:port. HTTPS_PROXY may have a user and a \
      password, too.
      """)
  package var httpsProxy: String?

  @Option(help: "Providers that are reached without it: names, addresses, ranges, or *.")
  package var noProxy: String?

  @Option(help: "How long the provider may take to begin an answer (default: 10m).")
  package var upstreamTimeout: String?

  @Option(help: "How long an answer may stand still (default: 5m).")
  package var upstreamIdleTimeout: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout GatewayConfiguration) {
    let baseURL = reader.value(
      "openai-base-url", flag: openaiBaseURL, default: "https://api.openai.com/v1",
      allowed: "http://host:port/path or https://…, without user, query and fragment"
    ) { HTTPOrigin.parse($0) == nil ? nil : $0 }
    var provider = ProviderConfiguration(name: "default", baseURL: baseURL)
    provider.key = reader.secret("openai-api-key", file: openaiAPIKeyFile)
    provider.style = reader.choice("openai-api-type", flag: openaiAPIType, default: .openai)
    provider.apiVersion = reader.string("openai-api-version", flag: openaiAPIVersion)
    provider.authorityFile = reader.string("ssl-cert-file", flag: sslCertFile)
    provider.answerTimeout = reader.duration(
      "upstream-timeout", flag: upstreamTimeout, default: provider.answerTimeout,
      in: .milliseconds(100)...(.seconds(86_400)))
    provider.idleTimeout = reader.duration(
      "upstream-idle-timeout", flag: upstreamIdleTimeout, default: provider.idleTimeout,
      in: .milliseconds(100)...(.seconds(86_400)))
    configuration.model = reader.string("model", flag: model)
    configuration.providers = [provider]
    configuration.agents.authorityFile = provider.authorityFile
    configuration.proxies = proxies(&reader)
    if let path = reader.string("upstreams", flag: upstreams) {
      do {
        configuration.providers = try ProvidersFile.read(
          try SmallFile.read(path, limit: ProvidersFile.maximumBytes), defaults: provider,
          environment: ProcessEnvironment.current)
      } catch {
        reader.reject("upstreams", value: path, allowed: "a file of providers (\(error))")
      }
    }
  }

  private func proxies(_ reader: inout OptionReader) -> ProxyRules? {
    let exceptions = reader.string("no-proxy", flag: noProxy, default: "")
    guard let address = reader.string("https-proxy", flag: httpsProxy) else { return nil }
    // Every user of the machine can see arguments.
    if let proxy = HTTPProxy(address), httpsProxy == nil || !proxy.hasCredentials {
      return ProxyRules(proxy, except: exceptions)
    }
    // What was given may be a password.
    reader.reject(
      "https-proxy", value: nil,
      allowed: "http://host:port, in the environment also http://user:password@host:port "
        + "with %40 and the like for what has a meaning in addresses")
    return nil
  }
}
