import Agent
import ArgumentParser
import Core
import HTTPClient
import LLMProtocols
import ServiceKit
import WebTools

/// The options for the tools and limits of agents.
package struct AgentOptions: ParsableArguments, Sendable {
  @Option(
    "agent-models",
    .list(of: "names, each with at most one *, at its end", parse: ModelPattern.init),
    help: """
      The models that can run as an agent, as agent/MODEL or account-agent/MODEL. A trailing * matches any \
      suffix. Without this, agents are off.
      """)
  var models: [ModelPattern] = []

  @Option(
    "agent-hosts", .list(of: "hosts such as docs.example.com or *.example.com", parse: host),
    help: "The only hosts that the account agent reads. Its URLs can have private text.")
  var listedHosts: [String] = []

  @Option(
    "loop-budget", .integer(in: 1...1000), help: "The maximum number of model calls per response.")
  private var maximumRounds = AgentLimits().maximumRounds

  @Option(
    "loop-time", .duration(in: .seconds(1)...(.seconds(86_400))),
    help: "How long an agent may use tools per response.")
  private var timeout = AgentLimits().timeout

  @Option(
    "loop-tokens", .integer(in: 1...(1 << 40)),
    help: "The token count after which an agent must stop using tools.")
  private var tokenBudget = AgentLimits().tokenBudget

  @Option(
    "context-tokens", .integer(in: AgentLimits.minimumContextTokens...(1 << 30)),
    help: """
      The tokens beyond which an agent summarizes its conversation (default: three quarters of the \
      model's context, or 120000 if that is unknown).
      """)
  var contextTokens: Int?

  @Option(
    "system-prompt", .string,
    help:
      "Instructions to add to the agents' built-in system prompt. Model calls that can reach the web do not see them."
  )
  var instructions: String?

  @Option(
    "tool-cache-ttl-seconds", .seconds(in: 0...86_400),
    help: "How long pages and search results are cached for all users, in seconds.")
  private var cacheTTL = AgentLimits().cacheTTL

  @Option(
    "chrome-devtools-protocol-url",
    .string(allowed: "http://host:port, https://…, ws://… or wss://…") { text in
      ["http://", "https://", "ws://", "wss://"].contains { text.hasPrefix($0) }
    },
    help: """
      The URL of a browser server, such as http://127.0.0.1:59222. Without it, agents read pages \
      without running their scripts.
      """)
  var browserURL: String?

  @Option(
    secret: "chrome-devtools-protocol-token",
    help: """
      A file with the browser server's token. Alternatively, set CHROME_DEVTOOLS_PROTOCOL_TOKEN.
      """)
  var browserToken: Secret?

  @Option(
    "search-url",
    OptionFormat(allowed: "http://host:port/path or https://…") { HTTPOrigin.parse($0) },
    help: "The URL of a SearXNG-compatible search engine with the json format enabled.")
  var search: (origin: HTTPOrigin, path: String)?

  @Option(
    "mcp-servers",
    OptionFormat<[MCPServer]>(allowed: "a valid MCP servers file", completion: .file()) { path in
      try MCPServersFile.read(
        try SmallFile.read(path, limit: MCPServersFile.maximumBytes),
        environment: ProcessEnvironment.current)
    }, help: "A JSON file of Model Context Protocol servers whose tools agents may use.")
  var mcpServers: [MCPServer]?

  @Option(
    "agent-networks", .list(of: "networks such as 10.1.0.0/16") { AddressRange($0) },
    help: "Private networks in which agents may open pages, such as 10.1.0.0/16,192.168.7.9/32.")
  var allowedNetworks: [AddressRange] = []

  @OptionGroup var accounts: AgentAccountOptions

  package init() {}

  private static func host(_ pattern: String) -> String? {
    let name = pattern.trimmingPrefix("*.").lowercased()
    return !name.contains("*") && WebAddress("https://\(name)")?.host == name
      ? pattern.lowercased() : nil
  }

  var limits: AgentLimits {
    var limits = AgentLimits()
    limits.maximumRounds = maximumRounds
    limits.timeout = timeout
    limits.tokenBudget = tokenBudget
    limits.contextTokens = contextTokens ?? limits.contextTokens
    limits.cacheTTL = cacheTTL
    return limits
  }
}
