package import Agent
package import JSON
import ServiceKit

/// A tool that the model can call and that runs on a Model Context Protocol (MCP) server.
package struct MCPTool: AgentTool {
  package let definition: ToolDefinition
  /// The tool's name on the server.
  package let remoteName: String
  let client: MCPClient

  package func target(of arguments: JSONValue) -> ToolTarget? {
    ToolTarget(.account("mcp:\(client.server.name)"), host: client.server.address.host)
  }

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    let server = client.server.name
    guard arguments.object != nil else { throw ToolError("The arguments must be an object.") }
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
      throw MCPError(.malformed, client.server, "sent an invalid result", cause: error)
    }
    if hasFailed { throw remoteError("has failed", content.text) }
    return ToolResult(
      content.text.isEmpty ? "(no text)" : content.text, source: source,
      images: content.images)
  }

  /// Returns a message for the model, or nil if the model cannot act on the error.
  private func failure(_ error: MCPError) -> ToolError? {
    switch error.kind {
    case .refused: remoteError("was refused", error.message)
    case .timedOut:
      ToolError(
        "The tool took longer than \(client.server.timeout.text). It may still have taken effect."
      )
    case .interrupted:
      ToolError("The tool's response was lost. The call may still have taken effect.")
    case .notConnected:
      ToolError("The tool's server is unreachable: continue without it.")
    case .cancelled, .status, .malformed, .sessionEnded, .closed: nil
    }
  }

  private func remoteError(_ outcome: String, _ details: String) -> ToolError {
    ToolError(
      "The call \(outcome)\(details.isEmpty ? "; the server gave no reason." : ": \(details)")",
      source: source)
  }

  private var source: String { "MCP server \(client.server.name)" }
}
