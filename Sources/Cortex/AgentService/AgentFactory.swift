import Agent
import Core
import HTTPClient
package import Logging
package import NIOCore
package import Providers
package import ServiceKit
import WebTools

/// Builds an agent (a model that calls tools in a loop) for each request with the header
/// `Cortex-Mode: true`.
package final class AgentFactory: Sendable {
  package let remoteTools: RemoteTools
  /// Nil unless a search server is configured.
  let search: SearchTool?
  /// False if the operator has set one context size for all models.
  let usesModelContext: Bool
  /// The agent with the tools that all requests share.
  private let agent: Agent
  private let browserEndpoint: BrowserEndpoint?
  private let lookup: GuardedResolver
  /// Makes the tools that read pages, using the request's browser if there is one.
  private let pageTools: @Sendable (AgentBrowser?) -> [any AgentTool]
  private let eventLoopGroup: any EventLoopGroup

  /// - Parameter network: Its proxy and its CAs apply to all of the agents' HTTPS requests.
  /// - Throws: If the search URL or an MCP server is misconfigured.
  package init(
    _ options: AgentOptions, network: ProviderOptions, blobs: any BlobStore,
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    let metrics = AgentMetrics()
    usesModelContext = options.contextTokens == nil
    search = try Self.search(options, network, eventLoopGroup)
    agent = Agent(
      tools: ToolRegistry(search.map { [$0] } ?? []),
      instructions: options.instructions ?? "", limits: options.limits,
      store: EncryptedAgentStore(blobs: blobs), logger: logger, report: { metrics.count($0) })
    browserEndpoint = options.browserURL.map {
      BrowserEndpoint($0, token: options.browserToken?.reveal)
    }
    lookup = GuardedResolver(addressGuard: AddressGuard(allowed: options.allowedNetworks))
    var web = GuardedWebClient.Configuration()
    web.lookup = lookup
    web.proxies = network.proxies
    let client = GuardedWebClient(web, eventLoopGroup: eventLoopGroup)
    let connectors = options.accounts.connectors(client)
    let documents = DocumentLimiter()
    pageTools = { browser in
      let open = OpenURLTool(
        connectors: connectors, client: client, limiter: documents, browser: browser)
      return [open] + (browser.map { [BrowseTool($0)] } ?? [])
    }
    remoteTools = RemoteTools(
      try Self.clients(options, network, eventLoopGroup), logger: logger)
    self.eventLoopGroup = eventLoopGroup
  }

  /// Returns an agent for one request, with a browser session of its own.
  func makeAgent() async -> (agent: Agent, browser: AgentBrowser?) {
    let browser = browserEndpoint.map {
      AgentBrowser($0, lookup: lookup, eventLoopGroup: eventLoopGroup)
    }
    var agent = agent
    agent.tools = ToolRegistry(pageTools(browser) + agent.tools.all + (await remoteTools.tools()))
    return (agent, browser)
  }

  private static func search(
    _ options: AgentOptions, _ network: ProviderOptions, _ group: any EventLoopGroup
  ) throws(FatalError) -> SearchTool? {
    guard let (origin, path) = options.search else { return nil }
    var settings = HTTPUpstreamConfiguration(origin: origin)
    settings.proxy = network.proxies?.proxy(forHost: origin.host, port: origin.port)
    do throws(HTTPUpstreamError) {
      let upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: group)
      return SearchTool(upstream, path: path)
    } catch {
      throw FatalError("search-url: \(error)")
    }
  }

  private static func clients(
    _ options: AgentOptions, _ network: ProviderOptions, _ group: any EventLoopGroup
  ) throws(FatalError) -> [MCPClient] {
    try (options.mcpServers ?? []).map { server throws(FatalError) in
      let origin = server.address.origin
      do throws(HTTPUpstreamError) {
        return try MCPClient(
          server, proxy: network.proxies?.proxy(forHost: origin.host, port: origin.port),
          eventLoopGroup: group)
      } catch {
        throw FatalError("mcp-servers: \(server.name): \(error)")
      }
    }
  }
}
