import Agent
import ChromeDevTools
import Core
import NIOCore
import WebTools

/// What this server has for agents.
struct AgentOffer: Sendable {
  /// With the tools that all answers share.
  let agent: Agent
  /// Where browsers are; nil: there are none.
  let browsers: BrowserEndpoint?
  let lookup: GuardedLookup
  /// Those that use the browser of an answer, if there is one.
  let pageTools: @Sendable (BrowserVisit?) -> [any AgentTool]
  let remote: RemoteTools
  let eventLoopGroup: any EventLoopGroup

  /// An agent for one answer, with a browser of its own.
  func make() async -> (agent: Agent, browser: BrowserVisit?) {
    let visit = browsers.map {
      BrowserVisit($0, lookup: lookup, eventLoopGroup: eventLoopGroup)
    }
    var agent = agent
    agent.tools = ToolBox(
      pageTools(visit) + agent.tools.all + (await remote.tools()))
    return (agent, visit)
  }
}
