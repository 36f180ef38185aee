import Agent
import Core
import HTTPClient
import ServiceKit
import WebTools

/// The tools, accounts and limits of agents: models that the gateway lets call tools in a loop.
struct AgentConfiguration: Sendable {
  var limits = AgentLimits()
  /// The operator's addition to the system prompt.
  var instructions = ""
  /// The URL of a Chrome DevTools Protocol server, if any.
  var browserURL: String?
  var browserToken: Secret?
  var search: (origin: HTTPOrigin, path: String)?
  /// Private networks that the SSRF guard allows.
  var allowedNetworks: [AddressRange] = []
  var accounts = AgentAccounts()
  var mcpServers: [MCPServer] = []
  /// The PEM file of the CAs to trust for all agent requests; `nil` uses the system's.
  var caFile: String?
}
