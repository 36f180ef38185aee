package import JSON

/// The APIs that a provider serves for a model, and the repairs that its requests need.
///
/// ```swift
/// let api = quirks.api(for: .messages, request: clientRequest)
/// let body = try quirks.repair(translated, api: api, isTranslated: true) ?? translated
/// // If the provider refuses the request, repeat it with:
/// quirks.adapted(to: error, request: sent, api: api, isTranslated: true)
/// ```
package struct ProviderQuirks: Sendable, Hashable {
  /// The provider's APIs. The first serves clients whose own API is not listed.
  package private(set) var apis: [ModelAPI]
  /// Whether Messages is tried too if Chat Completions does not exist.
  private var probesOtherAPIs: Bool
  /// In the order in which they are repaired.
  private var quirks: [Quirk]
  /// Those of `quirks` that say nothing about other requests.
  private var temporary: Set<Quirk> = []

  init(apis: [ModelAPI], probesOtherAPIs: Bool = false, _ quirks: [Quirk]) {
    self.apis = apis
    self.probesOtherAPIs = probesOtherAPIs
    self.quirks = quirks
  }

  /// Whether forwarded Responses streams need ``ResponsesStreamRepair``.
  package var repairsResponsesEvents: Bool { quirks.contains(.incompleteResponsesEvents) }

  /// Whether the provider accepts a `tool_choice` that requires a call, but does not enforce it.
  package var ignoresToolChoice: Bool { quirks.contains(.toolChoiceIgnored) }

  /// Whether the gateway must enforce such a choice; see ``RequiredCall``.
  package var lacksToolChoice: Bool { ignoresToolChoice || quirks.contains(.noForcedTools) }

  var hasStructuredOutput: Bool { !quirks.contains(.noStructuredOutput) }

  var thinksAdaptively: Bool {
    quirks.contains { $0 == .adaptiveThinking || $0 == .adaptiveThinkingOnly }
      && !quirks.contains(.budgetThinkingOnly)
  }

  /// Whether neither a profile nor a list of APIs is set, so the provider may be any server.
  package var isUnidentified: Bool { probesOtherAPIs && !quirks.contains(.missingAPI(.chat)) }

  /// The quirks that also hold for the model's other requests.
  package var lasting: Self {
    Self(apis: apis, probesOtherAPIs: probesOtherAPIs, quirks.filter { !temporary.contains($0) })
  }

  /// Replaces the APIs with the operator's list. No other API is tried.
  package mutating func useOnly(_ apis: [ModelAPI]) {
    self.apis = apis
    probesOtherAPIs = false
  }

  /// Adds what the model catalog says about a model.
  package mutating func add(_ facts: ModelFacts) { quirks += facts.quirks }

  /// Returns the provider's API for a client's request: the client's own if possible.
  package func api(for client: ModelAPI, request: JSONNode) -> ModelAPI {
    api(for: RequestDraft(request, api: client, isTranslated: false))
  }

  /// Returns the repaired body, or nil if it needs no repair. Top-level members that need none keep
  /// their bytes.
  ///
  /// - Parameter isTranslated: Whether the gateway wrote the body, which allows more repairs.
  /// - Throws: Status 400 if a member that needs a repair is duplicated.
  package func repair(
    _ body: JSONDocument, api: ModelAPI, isTranslated: Bool
  ) throws(APIError) -> JSONDocument? {
    var request = RequestDraft(body.root, api: api, isTranslated: isTranslated)
    if isTranslated {
      ConversationRepair.mergeLeadingSystemMessages(in: &request)
    } else {
      ReasoningRepair.removeCarriedValues(in: &request)
      Compaction.expandItems(in: &request)
    }
    for quirk in quirks { quirk.repair(&request) }
    return try request.edits.editedBody()
  }

  /// Returns the quirks with which a refused request may succeed, or nil if the error reveals none.
  ///
  /// - Parameter request: The body that the provider received, after repairs.
  package func adapted(
    to error: APIError, request: JSONNode, api: ModelAPI, isTranslated: Bool
  )
    -> ProviderQuirks?
  {
    let request = RequestDraft(request, api: api, isTranslated: isTranslated)
    guard let diagnosis = Refusal(error, of: request).diagnosis else { return nil }
    var adapted = self
    for quirk in diagnosis.quirks where !quirks.contains(quirk) {
      adapted.quirks.removeAll { $0 == quirk.opposite }
      adapted.quirks.append(quirk)
      if !diagnosis.isLasting { adapted.temporary.insert(quirk) }
    }
    guard adapted != self else { return nil }
    let moves = adapted.api(for: request) != self.api(for: request)
    return moves || diagnosis.quirks.contains(where: request.isChanged) ? adapted : nil
  }

  /// Returns the quirks of a local server whose profile was not set, if its response reveals it.
  /// That response may be wrong, so the caller repeats the request.
  ///
  /// - Parameters:
  ///   - server: The `Server` header.
  ///   - start: The response body, or the start of a stream with its first event.
  package func adapted(toServer server: String?, start: [UInt8]) -> Self? {
    guard isUnidentified else { return nil }
    var json = start
    var parser = ServerSentEventParser()
    if case .event(let event) = try? parser.parse(start).first { json = event.data }
    let root = try? JSONDocument(parsing: json).root
    let response = root?.member("response") ?? root
    return ProviderProfile.detect(server: server, response: response)?.quirks
  }

  /// Names the quirks that `earlier` lacks, for logs and metric labels. The names are a closed set.
  package func adaptations(since earlier: ProviderQuirks) -> [String] {
    quirks.filter { !earlier.quirks.contains($0) }.map(\.name)
  }

  /// Returns the first API that can take the request. If there is none, an API that exists may
  /// still accept it after a repair, or else explain the problem.
  private func api(for request: RequestDraft) -> ModelAPI {
    let client = request.api
    let probes = probesOtherAPIs && quirks.contains(.missingAPI(.chat))
    let listed = probes ? ModelAPI.allCases : apis
    let existing = (listed.filter { $0 == client } + listed).filter {
      !quirks.contains(.missingAPI($0))
    }
    return existing.first { api in !quirks.contains { $0.rulesOut(api, for: request) } }
      ?? existing.first ?? client
  }
}
