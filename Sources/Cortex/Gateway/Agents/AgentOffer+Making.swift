import Agent
import ChromeDevTools
import Core
import HTTPClient
import Logging
import NIOCore
import ServiceKit
import WebTools

extension AgentOffer {
  /// - Parameter proxies: for everything on `https` that agents ask.
  /// - Throws: if something that is configured cannot work.
  init(
    _ configuration: AgentConfiguration, proxies: ProxyRules?, place: any SealedPlace,
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    let metrics = AgentMetrics()
    agent = Agent(
      tools: ToolBox(try Self.search(configuration, proxies, eventLoopGroup)),
      instructions: configuration.instructions, limits: configuration.limits,
      store: SealedStore(place: place), logger: logger, report: { metrics.count($0) })
    browsers = configuration.browsers.map {
      BrowserEndpoint($0, token: configuration.browserToken?.reveal)
    }
    lookup = GuardedLookup(rules: AddressGuard(allowed: configuration.networks))
    var web = GuardedWebClient.Configuration()
    web.lookup = lookup
    web.proxies = proxies
    web.authorityFile = configuration.authorityFile
    let client = GuardedWebClient(web, eventLoopGroup: eventLoopGroup)
    let openers = configuration.accounts.openers(client)
    let documents = DocumentTurns()
    pageTools = { visit in
      let open = OpenTool(openers: openers, client: client, documents: documents, visit: visit)
      return [open] + (visit.map { [BrowseTool($0)] } ?? [])
    }
    remote = RemoteTools(
      try Self.clients(configuration, proxies, eventLoopGroup), logger: logger)
    self.eventLoopGroup = eventLoopGroup
  }

  private static func search(
    _ configuration: AgentConfiguration, _ proxies: ProxyRules?, _ group: any EventLoopGroup
  ) throws(FatalError) -> [any AgentTool] {
    guard let (origin, path) = configuration.search else { return [] }
    var settings = HTTPUpstreamConfiguration(
      origin: origin, authorityFile: configuration.authorityFile)
    settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
    do throws(HTTPUpstreamError) {
      let upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: group)
      return [SearchTool(upstream, path: path)]
    } catch {
      throw FatalError("search-url: \(error)", cause: error)
    }
  }

  private static func clients(
    _ configuration: AgentConfiguration, _ proxies: ProxyRules?, _ group: any EventLoopGroup
  ) throws(FatalError) -> [MCPClient] {
    try configuration.remoteServers.map { server throws(FatalError) in
      var server = server
      server.authorityFile = configuration.authorityFile
      let origin = server.address.origin
      do throws(HTTPUpstreamError) {
        return try MCPClient(
          server, proxy: proxies?.proxy(forHost: origin.host, port: origin.port),
          eventLoopGroup: group)
      } catch {
        throw FatalError("mcp-servers: \(server.name): \(error)", cause: error)
      }
    }
  }
}
