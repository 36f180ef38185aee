import Agent
package import ArgumentParser
import Core
import HTTPClient
import ServiceKit
import WebTools

/// Flags for the tools and limits of agents (`Cortex-Mode: true`).
package struct AgentOptions: ParsableArguments {
  @Option(help: "The maximum number of model calls per response (default: 10).")
  package var loopBudget: String?

  @Option(help: "How long an agent may use tools per response (default: 10m).")
  package var loopTime: String?

  @Option(help: "The token count after which an agent must stop using tools (default: 500000).")
  package var loopTokens: String?

  @Option(
    help: """
      The model's context size in tokens. An agent summarizes longer conversations (default: \
      120000).
      """)
  package var contextTokens: String?

  @Option(help: "Instructions to add to the agents' built-in system prompt.")
  package var systemPrompt: String?

  @Option(
    help: """
      How long pages and search results are cached for all users, in seconds (default: 600).
      """)
  package var toolCacheTTLSeconds: String?

  @Option(
    help: """
      The URL of a browser server, such as http://127.0.0.1:59222. Without it, agents read pages \
      without running their scripts.
      """)
  package var chromeDevtoolsProtocolURL: String?

  @Option(
    help: """
      A file with the browser server's token. Alternatively, set CHROME_DEVTOOLS_PROTOCOL_TOKEN.
      """,
    completion: .file())
  package var chromeDevtoolsProtocolTokenFile: String?

  @Option(help: "The URL of a SearXNG-compatible search engine with the json format enabled.")
  package var searchURL: String?

  @Option(help: "A JSON file of Model Context Protocol servers whose tools agents may use.")
  package var mcpServers: String?

  @Option(
    help: "Private networks in which agents may open pages, such as 10.1.0.0/16,192.168.7.9/32.")
  package var agentNetworks: String?

  @OptionGroup(title: "Agent accounts") package var accounts: AgentAccountOptions

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout AgentConfiguration) {
    let limits = configuration.limits
    configuration.limits.maximumRounds = reader.integer(
      "loop-budget", flag: loopBudget, default: limits.maximumRounds, in: 1...1000)
    configuration.limits.timeout = reader.duration(
      "loop-time", flag: loopTime, default: limits.timeout, in: .seconds(1)...(.seconds(86_400)))
    configuration.limits.tokenBudget = reader.integer(
      "loop-tokens", flag: loopTokens, default: limits.tokenBudget, in: 1...1 << 40)
    configuration.limits.contextTokens = reader.integer(
      "context-tokens", flag: contextTokens, default: limits.contextTokens, in: 2000...1 << 30)
    configuration.limits.cacheTTL = .seconds(
      reader.integer(
        "tool-cache-ttl-seconds", flag: toolCacheTTLSeconds, default: 600, in: 0...86_400))
    configuration.instructions = reader.string("system-prompt", flag: systemPrompt, default: "")
    configuration.browserURL = reader.value(
      "chrome-devtools-protocol-url", flag: chromeDevtoolsProtocolURL,
      allowed: "http://host:port, https://…, ws://… or wss://…"
    ) { text in
      ["http://", "https://", "ws://", "wss://"].contains { text.hasPrefix($0) } ? text : nil
    }
    configuration.browserToken = reader.secret(
      "chrome-devtools-protocol-token", file: chromeDevtoolsProtocolTokenFile)
    configuration.search = reader.value(
      "search-url", flag: searchURL, allowed: "http://host:port/path or https://…"
    ) { HTTPOrigin.parse($0) }
    configuration.allowedNetworks = reader.list(
      "agent-networks", flag: agentNetworks, default: [], of: "networks such as 10.1.0.0/16"
    ) { AddressRange($0) }
    accounts.resolve(&reader, &configuration.accounts)
    if let path = reader.string("mcp-servers", flag: mcpServers) {
      do {
        configuration.mcpServers = try MCPServersFile.read(
          try SmallFile.read(path, limit: MCPServersFile.maximumBytes),
          environment: ProcessEnvironment.current)
      } catch {
        let reason = (error as? SmallFile.Failure)?.reason ?? "\(error)"
        reader.reject("mcp-servers", value: path, allowed: "a valid MCP servers file (\(reason))")
      }
    }
  }
}
