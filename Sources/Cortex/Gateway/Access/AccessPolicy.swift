import Accounting
import Core
import JSON
import LLMProtocols
import NIOHTTP1
import Providers

/// Decides what a caller may have a provider do. Every refusal has status 403.
///
/// If the caller is limited to certain models, or models have prices, the model is *pinned*: the
/// provider must be able to read no other than those that the gateway has checked and priced.
struct AccessPolicy: Sendable {
  /// The query parameters that are forwarded on paths that run a model.
  private static let harmlessParameters: [Substring] = ["beta", "api-version", "intent"]
  private static let maximumOtherModels = 16

  private let hasPrices: Bool
  private let allowsUncounted: Bool
  /// Whether the objects that providers store need owners.
  let hasSeveralUsers: Bool

  init(_ options: UserOptions) {
    hasPrices = options.hasPrices
    allowsUncounted = options.allowsUncounted
    hasSeveralUsers = options.hasSeveralUsers
  }

  func pinsModel(of caller: Caller) -> Bool { hasPrices || caller.isRestricted }

  /// Whether the references in a body must be checked.
  func readsBodies(of caller: Caller) -> Bool { pinsModel(of: caller) || hasSeveralUsers }

  /// Checks the path, and removes the headers and query parameters that could name a model.
  func check(_ operation: APIOperation, _ context: RequestContext) throws(APIError) {
    if operation.isUncounted, context.call.method == .POST { try checkUncounted(context.caller) }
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
      throw .forbidden("You are limited to certain models, which this path cannot enforce.")
    }
  }

  func check(model: String?, of caller: Caller) throws(APIError) {
    // A pattern such as `gpt-*` would also match LiteLLM's lists and OpenRouter's presets.
    let isCompound =
      pinsModel(of: caller) && [",", "@preset/"].contains { model?.containsBytes(of: $0) == true }
    guard caller.mayUse(model), !isCompound else {
      throw .forbidden(
        model.map { "You are not allowed to use the model \"\($0.prefix(128))\"." }
          ?? "You are limited to certain models, so the request must name one.",
        param: "model")
    }
  }

  /// Checks the models that a JSON body refers to, other than its own.
  ///
  /// - Parameter isItemized: Whether the response would show what another model has used; nil
  ///   stands for one that the provider chooses.
  /// - Returns: The other models that the provider may run and charge for.
  func check(
    _ references: RequestReferences, in body: JSONNode, of caller: Caller,
    isItemized: (String?) -> Bool
  ) throws(APIError)
    -> [String?]
  {
    if caller.isRestricted, let tools = references.imageTool {
      throw .forbidden(
        "You are limited to certain models, so omit the tool image_generation.",
        param: tools.path.joined(separator: "."))
    }
    guard pinsModel(of: caller) else { return [] }
    // A repeated field would hide its value from the gateway, but not from the provider.
    for name in ["service_tier", "speed", "inference_geo"] {
      do { _ = try body.field(name) } catch { throw .invalidJSON(error) }
    }
    var priced: [String?] = references.imageTool == nil ? [] : [nil]
    for reference in references.models {
      let path = reference.path
      // Moderation is free.
      if path == ["moderation", "model"], let name = reference.string {
        try check(model: name, of: caller)
      } else if let names = Self.anthropicModels(reference), names.allSatisfy(isItemized) {
        for name in names { try check(model: name, of: caller) }
        priced += names
      } else {
        let field = path.joined(separator: ".")
        throw .forbidden(
          "The gateway cannot check or price the model in \(field), so omit that.", param: field)
      }
    }
    guard priced.count <= Self.maximumOtherModels else {
      throw .forbidden("A request may name at most \(Self.maximumOtherModels) further models.")
    }
    return priced
  }

  /// Returns the models of an advisor tool or of `fallbacks`, or nil for any other reference. The
  /// provider's default fallback has no name.
  private static func anthropicModels(_ reference: JSONNode) -> [String?]? {
    let path = reference.path
    if path == ["fallbacks"] {
      if reference.isString("default") { return [nil] }
      let names = reference.elements.map { $0.member("model")?.string }
      let setsSpeed = reference.containsElement {
        $0.containsMember { key, _ in key.isString("speed") }
      }
      return !reference.isArray || names.contains(nil) || setsSpeed ? nil : names
    }
    guard path.count == 3, path[0] == "tools", path[2] == "model", let name = reference.string
    else { return nil }
    return [name]
  }

  /// Checks a client's event in a realtime session, which can name a model for transcription.
  func check(event: [UInt8], of caller: Caller, sessionModel: String?) throws(APIError) {
    let body = try RequestBody(parsing: event, limits: RequestLimits())
    let references = RequestReferences(in: body.root)
    if hasSeveralUsers, let id = references.ids.first(where: { $0.use == .reference }) {
      throw .forbidden("A session cannot use stored objects.", param: id.param)
    }
    for model in references.models where pinsModel(of: caller) {
      try check(model: model.string, of: caller)
      guard
        model.string == sessionModel
          || model.path.contains(where: { $0.hasSuffix("transcription") })
      else { throw .forbidden("A session cannot change its model.", param: "model") }
    }
  }
}
