import Agent
import Core
import HTTPClient
import ServiceKit
import WebTools

/// What agents have, and how far they go.
struct AgentConfiguration: Sendable {
  var limits = AgentLimits()
  /// The operator's own.
  var instructions = ""
  /// An address of browsers; nil: there are none.
  var browsers: String?
  var browserToken: Secret?
  var search: (origin: HTTPOrigin, path: String)?
  /// Beside the public ones.
  var networks: [AddressRange] = []
  var accounts = AgentAccounts()
  var remoteServers: [MCPServer] = []
  /// PEM: who may sign the certificates of all of them; nil for the system's authorities.
  var authorityFile: String?
}
