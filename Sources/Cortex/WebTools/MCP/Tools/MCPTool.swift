package import Agent
package import JSON
import ServiceKit

/// A tool of a remote server.
package struct MCPTool: AgentTool {
  package let definition: ToolDefinition
  /// The server's name for it.
  package let remoteName: String
  private let client: MCPClient

  init(_ client: MCPClient, remoteName: String, _ definition: ToolDefinition) {
    self.client = client
    self.remoteName = remoteName
    self.definition = definition
  }

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    let server = client.server.name
    guard arguments.object != nil else { throw ToolFailure("The arguments have to be an object.") }
    let result: JSONNode
    do throws(MCPError) {
      result = try await client.call(remoteName, arguments) { progress("\(server): \($0)") }
    } catch {
      throw failure(error) ?? error
    }
    let (content, hasFailed): (ToolContent, Bool)
    do throws(JSONError) {
      content = try ToolContent(result)
      hasFailed = try result.field("isError")?.bool == true
    } catch {
      throw MCPError(.malformed, client.server, "sends a result that cannot be read", cause: error)
    }
    if hasFailed { throw saying("has failed", content.text) }
    return ToolResult(
      content.text.isEmpty ? "(no text)" : content.text, source: source,
      pictures: content.pictures)
  }

  /// What the model can do something about.
  private func failure(_ error: MCPError) -> ToolFailure? {
    switch error.kind {
    case .refused: saying("was refused", error.message)
    case .timedOut:
      ToolFailure(
        "The tool took longer than \(client.server.timeout.text). It may have done its work all the same."
      )
    case .brokenOff:
      ToolFailure("The tool's answer was lost on its way. It may have done its work all the same.")
    case .notConnected:
      ToolFailure("The tool's server cannot be reached just now: do without it.")
    case .cancelled, .status, .malformed, .sessionEnded, .closed: nil
    }
  }

  private func saying(_ what: String, _ words: String) -> ToolFailure {
    ToolFailure(
      "The call \(what)\(words.isEmpty ? "; its server does not say why." : ": \(words)")",
      source: source)
  }

  private var source: String { "MCP server \(client.server.name)" }
}
