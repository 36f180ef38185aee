import Accounting
import AgentService
import JSON
import LLMProtocols
import NIOHTTP1
import OTLP
import Providers
import Streaming
import WebSocket

/// Decides whether an authenticated request may reach a provider: its key must allow the path and
/// the model, and its user's budgets must have room.
///
/// Handlers have no `ProviderPool`. They pass what they have parsed to `admit`, and get it back as
/// an `AdmittedRequest`, which sends it. Unless the request is free, that has reserved tokens and
/// money, which `GatewayService` settles.
///
/// Each `admit` throws `APIError` with status 403 if the policy refuses, 404 for another user's ID,
/// 429 for an exhausted token budget, or what `Accountant.admit` throws.
final class AdmissionControl: Sendable {
  /// A client can leave just before the provider reports the usage, or its failure.
  private static let readOnTime = Duration.seconds(2)

  let policy: AccessPolicy
  private let accountant: Accountant
  private let providers: ProviderPool
  private let defaultModel: String?
  private let tracer: OTLPTracer?
  private let recordsContent: Bool

  /// - Parameters:
  ///   - tracer: `nil` unless spans are exported.
  ///   - recordsContent: Whether spans carry prompts and answers.
  init(
    policy: AccessPolicy, accountant: Accountant, providers: ProviderPool, defaultModel: String?,
    tracer: OTLPTracer?, recordsContent: Bool
  ) {
    self.policy = policy
    self.accountant = accountant
    self.providers = providers
    self.defaultModel = defaultModel
    self.tracer = tracer
    self.recordsContent = recordsContent
  }

  /// Checks what is known before the body is read: the path, and the key's requests per minute.
  ///
  /// - Throws: `APIError` with status 403, 404, 429 or 503, or `CancellationError`.
  func checkHead(_ context: RequestContext) async throws {
    if let operation = context.operation { try policy.check(operation, context) }
    try await accountant.countRequest(of: context.caller)
    guard recordsIDs, context.operation?.isStored == true else { return }
    guard var ids = APIOperation.ids(in: context.call.path, method: context.call.method) else {
      guard policy.hasSeveralUsers else { return }
      throw APIError.forbidden(
        "This path is closed, because all users share the provider's account. You can upload "
          + "files, and use your own files and responses by their IDs.")
    }
    for item in QueryItem.split(context.call.query) {
      ids.append(ObjectID(try QueryItem.decode(item.value), use: .lookup))
    }
    context.call.placement = try await accountant.storedObjects.placement(
      of: ids, for: context.caller)
  }

  func admit(_ request: GenerationRequest, _ context: RequestContext) async throws
    -> AdmittedRequest<GenerationRequest>
  {
    // A background response is fetched later, so its usage is not seen here.
    if request.isBackground { try policy.checkUncounted(context.caller, param: "background") }
    // A stored prompt can name its own model.
    let hasStoredPrompt = request.api == .responses && request.root.member("prompt") != nil
    try await check(
      context, model: request.model ?? (hasStoredPrompt ? nil : defaultModel), body: request.root,
      api: request.api, promptTokens: request.estimatedPromptTokens)
    return AdmittedRequest(request, context, providers: providers)
  }

  func admit(_ request: AgentRequest, _ context: RequestContext) async throws
    -> AdmittedRequest<AgentRequest>
  {
    let chat = request.chat
    try await check(
      context, model: chat.model ?? defaultModel, body: chat.root,
      promptTokens: chat.estimatedPromptTokens)
    return AdmittedRequest(request, context, providers: providers)
  }

  func admit(_ body: PassthroughBody, _ context: RequestContext) async throws
    -> AdmittedRequest<PassthroughBody>
  {
    // Audio is estimated from its size. The cost of other uploads comes with the response.
    func tokens(inUploadOf bytes: Int, start: ArraySlice<UInt8> = []) -> Int {
      guard context.endpoint == .audio else { return 1 }
      return max(1, MediaEstimate.inputAudioTokens(bytes: bytes, start: start))
    }
    switch body {
    case .json(let request):
      try await check(
        context, model: request.model, body: request.root, promptTokens: request.estimatedTokens)
    case .form(let form):
      let start = form.files.count == 1 ? form.files[0] : []
      try await check(
        context, model: form.model,
        promptTokens: tokens(inUploadOf: context.body.count, start: start))
    case .opaque: try await check(context, model: nil, promptTokens: 0)
    case .upload:
      try await check(
        context, model: nil, promptTokens: tokens(inUploadOf: context.body.declaredLength ?? 0))
    }
    return AdmittedRequest(body, context, providers: providers)
  }

  /// Admits a realtime session for the model in its query.
  func admit(_ handshake: WebSocketUpgradeRequest, _ context: RequestContext) async throws
    -> AdmittedRequest<WebSocketUpgradeRequest>
  {
    try await check(context, model: RealtimeHandler.model(in: context.path), promptTokens: 1)
    return AdmittedRequest(handshake, context, providers: providers)
  }

  /// Admits a request for the providers' models, which runs none of them.
  func admitListing(_ context: RequestContext) -> ModelClient {
    ModelClient(context.call, clientHeaders: context.providerHeaders, providers: providers)
  }

  /// Checks the model and the body, and reserves what a metered request may cost.
  ///
  /// - Parameters:
  ///   - body: The request as the client sent it, if it is JSON.
  ///   - promptTokens: The estimated size of the prompt.
  private func check(
    _ context: RequestContext, model: String?, body: JSONNode? = nil, api: ModelAPI = .chat,
    promptTokens: Int
  ) async throws {
    let isMetered = context.operation?.isMetered == true
    context.call.model = model
    if model != nil || isMetered { try policy.check(model: model, of: context.caller) }
    var otherModels: [String?] = []
    if let body, recordsIDs || policy.readsBodies(of: context.caller),
      context.operation?.isUncounted != true
    {
      let references = await CPUOffload.run(byteCount: body.byteCount) {
        RequestReferences(in: body)
      }
      otherModels = try policy.check(references, in: body, of: context.caller) {
        isItemized($0, in: context.call)
      }
      if recordsIDs {
        let placement = try await accountant.storedObjects.placement(
          of: references.ids, for: context.caller)
        context.call.placement = context.call.placement ?? placement
      }
    }
    if recordsIDs { context.issuedIDs = issuedIDs(context, body: body) }
    if context.call.placement == nil {
      context.call.placement = await preferredPlacement(context, body: body)
    }
    guard isMetered else { return }
    var cost = RequestCost(promptTokens: promptTokens, body: body, api: api)
    cost.otherModels = otherModels
    let admission = try await accountant.admit(
      context.call, of: context.caller, cost: cost, start: context.start)
    context.responseHeaders += admission.headers
    let tracker = try admission.tracker.get()
    context.usage = tracker
    context.call.upstreams = tracker.upstreams
    context.call.readOnTime = Self.readOnTime
    context.call.span = GenAISpan.start(
      for: context.call, isAgent: context.wantsAgent, tracer: tracer,
      author: recordsContent ? Self.author(of: context) : nil)
    if let span = context.call.span { tracker.attach(span) }
  }

  private static func author(of context: RequestContext) -> GenAISpan.Author {
    let caller = context.caller
    return GenAISpan.Author(user: caller.name, team: caller.team, key: caller.keyLabel)
  }

  /// Whether objects need an owner or a placement.
  private var recordsIDs: Bool { policy.hasSeveralUsers || providers.providers.hasSeveralRoutes }

  /// Returns what a call makes that a user's later calls must meet, if there is a choice of places.
  private func placedKind(of call: ProviderCall) -> StoredObjects.Kind? {
    guard call.method == .POST, providers.providers.hasSeveralRoutes else { return nil }
    return ["files": .files, "responses": .responses, "responses/compact": .responses][call.path]
  }

  /// Returns where a call without stored objects meets its reasoning, or what the user has made before.
  private func preferredPlacement(_ context: RequestContext, body: JSONNode?) async -> Placement? {
    guard let kind = placedKind(of: context.call), !context.wantsAgent else { return nil }
    let objects = accountant.storedObjects
    // An only user can also put files into batches and vector stores, which are at the first upstream.
    if kind == .files {
      return policy.hasSeveralUsers ? await objects.placementOfFile(for: context.caller) : nil
    }
    let items = body?.member("input")?.elements ?? []
    let encrypted = items.reversed().lazy.compactMap {
      $0.member("encrypted_content").flatMap(ObjectID.name(ofEncrypted:))
    }
    if let id = encrypted.first {
      var placement = await objects.placement(ofReasoning: id, for: context.caller)
      // Another upstream can do without reasoning, but not without the compacted history.
      placement?.isRequired = items.contains(where: ObjectID.isProvidersCompaction)
      return placement
    }
    // A conversation that has begun keeps its prompt cache.
    let hasBegun = items.contains {
      $0.member("role")?.isString("assistant") == true || $0.member("call_id") != nil
    }
    return hasBegun ? nil : await objects.placementOfConversation(for: context.caller)
  }

  /// Returns what makes the caller the owner of the IDs in the response, if it can have new ones.
  private func issuedIDs(_ context: RequestContext, body: JSONNode?) -> IssuedIDs? {
    let path = context.call.path
    let store = body?.member("store")?.bool
    let isStored: Bool
    switch path {
    case "files": isStored = true
    case "responses": isStored = store ?? true
    case "chat/completions" where store == true || body?.member("audio") != nil:
      isStored = store == true
    case "messages", "responses/compact": isStored = false
    // A background response gets its items later. Lists of input repeat the IDs that a client chose.
    case _
    where context.call.method == .GET && path.split(separator: "/").dropLast() == ["responses"]:
      isStored = true
    default: return nil
    }
    var unnoted = placedKind(of: context.call)
    return IssuedIDs(isStored: isStored, includesReasoning: unnoted == .responses) {
      [objects = accountant.storedObjects, unowned context] ids in
      guard let placement = context.placement else { return }
      let byKind = Dictionary(grouping: ids) { id -> StoredObjects.Kind in
        id.hasPrefix(ObjectID.encryptedPrefix) ? .reasoning : path == "files" ? .files : .responses
      }
      // A compaction repeats the client's own messages, with any IDs in them.
      for (kind, ids) in byKind where kind == .reasoning || path != "responses/compact" {
        await objects.add(ids, of: kind, at: placement, for: context.caller)
      }
      if let kind = unnoted.take() {
        await objects.noteLatest(kind, at: placement, for: context.caller)
      }
    }
  }

  /// Whether each provider of a call would run another model under this name, and report its usage.
  /// Only Anthropic does.
  private func isItemized(_ other: String?, in call: ProviderCall) -> Bool {
    let candidates = (try? providers.providers.candidates(for: call)) ?? []
    return call.endpoint == .messages
      && candidates.allSatisfy {
        $0.profile.name == "anthropic" && $0.configuration.serves(other)
          && $0.upstreamName(of: other) == other
      }
  }
}
