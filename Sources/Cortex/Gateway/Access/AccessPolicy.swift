import Accounting
import Core
import JSON
import LLMProtocols
import NIOHTTP1
import Providers

/// Decides what a caller may have a provider do. Every refusal has status 403.
///
/// If the caller is limited to certain models, or models have prices, the model is *pinned*: the
/// provider must be able to read no other than the one that the gateway has checked and priced.
struct AccessPolicy: Sendable {
  /// The query parameters that are forwarded on paths that run a model.
  private static let harmlessParameters: [Substring] = ["beta", "api-version", "intent"]

  private let hasPrices: Bool
  private let allowsUncounted: Bool
  private let allowsStoredObjects: Bool

  init(_ options: UserOptions) {
    hasPrices = options.pricesFile != nil
    allowsUncounted = options.allowsUncounted
    allowsStoredObjects = options.allowsStoredObjects
  }

  func pinsModel(of caller: Caller) -> Bool { hasPrices || caller.isRestricted }

  /// Whether `check(body:of:)` can refuse anything.
  func readsBodies(of caller: Caller) -> Bool { pinsModel(of: caller) || !allowsStoredObjects }

  /// Checks the path, and removes the headers and query parameters that could name a model.
  func check(_ operation: APIOperation, _ context: RequestContext) throws(APIError) {
    if operation.isUncounted, context.call.method == .POST { try checkUncounted(context.caller) }
    if operation.isStored, !allowsStoredObjects { throw Self.notShared() }
    if pinsModel(of: context.caller) {
      context.providerHeaders = ForwardedHeaders.harmless(in: context.headers)
    }
    guard let query = context.call.query, !operation.isStored,
      operation.isMetered || context.call.method == .POST
    else { return }
    let kept = QueryItem.split(query).filter {
      Self.harmlessParameters.contains($0.name)
        && PercentEncoding.encode(String($0.value)) == $0.value
    }
    context.call.query = kept.isEmpty ? nil : kept.map(\.text).joined(separator: "&")
  }

  /// Checks a request whose model and usage the gateway will not see.
  func checkUncounted(_ caller: Caller, param: String? = nil) throws(APIError) {
    guard allowsUncounted else {
      throw .forbidden(
        "The gateway cannot count this request's usage, so it requires --allow-uncounted.",
        param: param)
    }
    if caller.isRestricted, param == nil {
      throw .forbidden("Your API key is limited to certain models, which this path cannot enforce.")
    }
  }

  func check(model: String?, of caller: Caller) throws(APIError) {
    // A pattern such as `gpt-*` would also match LiteLLM's lists and OpenRouter's presets.
    let isCompound =
      pinsModel(of: caller) && [",", "@preset/"].contains { model?.containsBytes(of: $0) == true }
    guard caller.mayUse(model), !isCompound else {
      throw .forbidden(
        model.map { "You are not allowed to use the model \"\($0.prefix(128))\"." }
          ?? "Your API key is limited to certain models, so the request must name one.",
        param: "model")
    }
  }

  /// Checks what a JSON body refers to, other than its model.
  func check(body: JSONNode, of caller: Caller) throws(APIError) {
    if caller.isRestricted,
      body.member("tools")?.containsElement(where: Self.generatesImages) == true
    {
      throw .forbidden(
        "Your API key is limited to certain models, so omit the tool image_generation.",
        param: "tools")
    }
    guard readsBodies(of: caller), let other = try models(in: body).first, pinsModel(of: caller)
    else { return }
    let field = other.path.joined(separator: ".")
    throw .forbidden(
      "The gateway checks and prices one model for each request, so omit \(field).", param: field)
  }

  /// Checks a client's event in a realtime session, which can name a model for transcription.
  func check(event: [UInt8], of caller: Caller, sessionModel: String?) throws(APIError) {
    let body = try RequestBody(parsing: event, limits: RequestLimits())
    for model in try models(in: body.root) where pinsModel(of: caller) {
      try check(model: model.string, of: caller)
      guard
        model.string == sessionModel
          || model.path.contains(where: { $0.hasSuffix("transcription") })
      else { throw .forbidden("A session cannot change its model.", param: "model") }
    }
  }

  /// - Throws: If the body refers to a stored object that it may not use.
  private func models(in body: JSONNode) throws(APIError) -> [JSONNode] {
    let references = RequestReferences(in: body)
    if let object = references.storedObject, !allowsStoredObjects {
      throw Self.notShared(param: object.path.joined(separator: "."))
    }
    return references.models
  }

  /// That tool runs a second model even if it names none.
  private static func generatesImages(_ tool: JSONNode) -> Bool {
    tool.containsMember { $0.isString("type") && $1.isString("image_generation") }
  }

  private static func notShared(param: String? = nil) -> APIError {
    .forbidden(
      "\(param ?? "This path") uses objects that the provider stores, where all users could read "
        + "them. Send the content or the history in the request, or ask the operator for "
        + "--share-stored-objects.", param: param)
  }
}
