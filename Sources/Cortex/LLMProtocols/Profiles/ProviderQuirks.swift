package import JSON

/// The APIs that a provider serves for a model, and the repairs that its requests need.
package struct ProviderQuirks: Sendable, Hashable {
  package var apis: [ModelAPI]
  package var repairsResponsesEvents = true

  package mutating func useOnly(_ apis: [ModelAPI]) { self.apis = apis }

  package func api(for client: ModelAPI, request: JSONNode) -> ModelAPI {
    apis.contains(client) ? client : apis.first ?? client
  }

  package func repair(_ body: [UInt8], root: JSONNode, api: ModelAPI, isTranslated: Bool)
    throws(APIError) -> [UInt8]
  { body }

  /// `isTranslated` says whether the gateway wrote `request`, as in `repair`.
  package func adapted(
    to error: APIError, request: JSONNode, api: ModelAPI, isTranslated: Bool = false
  ) -> ProviderQuirks? { nil }

  /// Names what was added since `earlier`, for logs and metric labels. The names are a closed set.
  package func adaptations(since earlier: ProviderQuirks) -> [String] { [] }
}
