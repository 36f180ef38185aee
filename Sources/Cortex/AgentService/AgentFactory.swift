package import Accounting
import Agent
import Core
import HTTPClient
package import LLMProtocols
package import Logging
package import NIOCore
package import Providers
package import ServiceKit
import WebTools

/// Builds an agent (a model that calls tools in a loop) for each request that asks for one,
/// with the tools that its caller has been given.
package final class AgentFactory: Sendable {
  package let remoteTools: RemoteTools
  /// Nil unless a search server is configured.
  let search: SearchTool?
  /// False if the operator has set one context size for all models.
  let usesModelContext: Bool
  private let models: [ModelPattern]
  /// An agent without tools.
  private let agent: Agent
  private let blobs: any BlobStore
  private let browserEndpoint: BrowserEndpoint?
  private let web: GuardedWebClient.Configuration
  private let connectors: [any Connector]
  private let documents = DocumentLimiter()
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
    models = options.models
    var agent = Agent(
      tools: ToolRegistry([]),
      instructions: options.instructions ?? "", limits: options.limits,
      logger: logger, report: { metrics.count($0) })
    agent.egress.listedHosts = options.listedHosts
    self.blobs = blobs
    self.agent = agent
    browserEndpoint = options.browserURL.map {
      BrowserEndpoint($0, token: options.browserToken?.reveal)
    }
    var web = GuardedWebClient.Configuration()
    web.lookup = GuardedResolver(addressGuard: AddressGuard(allowed: options.allowedNetworks))
    web.proxies = network.proxies
    self.web = web
    connectors = options.accounts.connectors(GuardedWebClient(web, eventLoopGroup: eventLoopGroup))
    remoteTools = RemoteTools(
      try Self.clients(options, network, eventLoopGroup), logger: logger)
    self.eventLoopGroup = eventLoopGroup
  }

  /// Returns why a caller cannot run a model as an agent, with status 403, or nil if it can.
  package func refusal(of model: String?, as kind: AgentKind, for caller: Caller) -> APIError? {
    guard models.contains(where: { $0.matches(model ?? "") }) else {
      let subject = models.isEmpty ? "Agents are off" : "This model cannot run as an agent"
      return .forbidden("\(subject). The operator can name it in --agent-models.", param: "model")
    }
    let grants = caller.tools
    let hasTools =
      switch kind {
      case .web: !grants.isDisjoint(with: [.web, .listedHosts, .search])
      case .accounts: !accounts(in: grants).isEmpty || remoteTools.hasServer(in: grants)
      }
    guard !hasTools else { return nil }
    return .forbidden(
      "You have no tools for this agent. \(AgentKind.web.rawValue)MODEL needs the web, and "
        + "\(AgentKind.accounts.rawValue)MODEL an account or an MCP server. The operator can grant them with "
        + "--agent-tools, or with --tools of `cortex-api keys`. A key has only those tools that its user has too."
    )
  }

  /// Returns an agent for one request, with a browser session of its own.
  func makeAgent(_ kind: AgentKind, with grants: Set<ToolGrant>) async -> (
    agent: Agent, browser: AgentBrowser?
  ) {
    let granted = kind == .accounts ? accounts(in: grants) : []
    let names = granted.map(\.account)
    var policy = agent.egress
    policy.hasAccounts = kind == .accounts
    policy.allowsOtherHosts = kind == .web && grants.contains(.web)
    policy.allowsListedHosts = grants.contains(.web) || grants.contains(.listedHosts)
    var web = web
    web.allowsRedirect = policy.allowsRedirect
    let client = GuardedWebClient(web, eventLoopGroup: eventLoopGroup)
    // A page in a browser loads what it likes, from any host.
    let browser = (policy.allowsOtherHosts ? browserEndpoint : nil).map {
      AgentBrowser($0, lookup: web.lookup, eventLoopGroup: eventLoopGroup)
    }
    var tools: [any AgentTool] = []
    if policy.allowsListedHosts || !granted.isEmpty {
      tools.append(
        OpenURLTool(
          connectors: granted, withheld: connectors.filter { !names.contains($0.account) },
          client: client, limiter: documents, browser: browser,
          hosts: policy.allowsOtherHosts ? nil : policy.allowsListedHosts ? policy.listedHosts : [])
      )
    }
    if let browser { tools.append(BrowseTool(browser)) }
    if let search, kind == .web, grants.contains(.search) { tools.append(search) }
    if kind == .accounts { tools += await remoteTools.tools(of: grants) }
    var agent = agent
    agent.egress = policy
    agent.tools = ToolRegistry(tools)
    agent.store = EncryptedAgentStore(blobs: blobs, kind: kind)
    return (agent, browser)
  }

  private func accounts(in grants: Set<ToolGrant>) -> [any Connector] {
    connectors.filter { grants.map(\.description).contains($0.account) }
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
