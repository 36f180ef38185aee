/// Fills in what a provider's Responses events lack.
package struct ResponsesStreamRepair: Sendable {
  package init() {}

  package mutating func repair(_ event: ServerSentEvent) -> [ServerSentEvent] { [event] }
}
