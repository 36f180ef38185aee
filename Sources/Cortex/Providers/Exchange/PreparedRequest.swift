import HTTPClient
import JSON
import LLMProtocols
import NIOCore

/// A generation request in the form that one provider accepts.
final class PreparedRequest {
  let api: ModelAPI
  /// The path after `/v1/`.
  let path: String
  let quirks: ProviderQuirks
  let body: JSONDocument
  /// `nil` if the provider speaks the request's API.
  let translation: Translation?
  let ignoredFields: [String]
  let plan: GenerationPlan?
  private let requiresToolCall: Bool

  /// - Parameters:
  ///   - model: The provider's name for the model.
  ///   - limits: The model's limits, if the translation needs them.
  ///   - isTranslated: Whether `request` is itself a translation.
  /// - Throws: Status 400 if the request cannot be translated or repaired.
  init(
    _ request: GenerationRequest, for api: ModelAPI, quirks: ProviderQuirks, model: String?,
    limits: ModelLimits, isTranslated: Bool
  ) throws(APIError) {
    self.api = api
    path = request.isCompaction && api == .responses ? "responses/compact" : api.path
    self.quirks = quirks
    let draft: JSONDocument
    requiresToolCall = (quirks.lacksToolChoice || quirks.isUnidentified) && request.requiresToolCall
    if api == request.api, !(quirks.lacksToolChoice && requiresToolCall) {
      draft = try request.forwardedBody(model: model)
      translation = nil
    } else {
      let translated = try request.translatedBody(
        to: api, model: model, identity: ResponseIdentity(model: model), limits: limits,
        quirks: quirks)
      draft = translated.body
      translation = translated.translation
    }
    let repaired = try quirks.repair(
      draft, api: api, isTranslated: isTranslated || translation != nil)
    var removed = repaired.map { Self.fields(of: draft.root, missingIn: $0.root) } ?? []
    if let repaired, let effort = Self.effort(in: draft.root, of: api),
      effort != Self.effort(in: repaired.root, of: api)
    {
      removed = removed.filter { !api.effortField.hasPrefix($0) } + [request.api.effortField]
    }
    let marker = #""cache_control":"#
    if translation != nil, api == .messages, repaired?.bytes.contains(text: marker) == false,
      draft.bytes.contains(text: marker)
    {
      removed.append("cache_control")
    }
    body = repaired ?? draft
    if let choice = repaired?.root.member("tool_choice"),
      choice.rawBytes != draft.root.member("tool_choice")?.rawBytes
    {
      removed.append("tool_choice")
    }
    plan = GenerationPlan(body.root, api: api)
    ignoredFields = (translation?.ignoredFields ?? []) + removed
  }

  /// Whether the provider is unidentified, and a local server would mishandle the request silently.
  var needsServerCheck: Bool {
    guard quirks.isUnidentified else { return false }
    if requiresToolCall { return true }
    let root = body.root
    guard api == .responses else {
      return root.member("response_format")?.member("type")?.isString("json_object") == true
    }
    return root.member("text")?.member("format") != nil
      || ["max_output_tokens", "previous_response_id", "conversation"].contains {
        root.nonNullMember($0) != nil
      }
  }

  /// Returns the quirks with which to repeat the request, if a local server has sent the reply.
  func identifyServer(of reply: ProviderReply) async throws(HTTPUpstreamError) -> ProviderQuirks? {
    var start = ByteBuffer()
    if api == .responses, reply.response.status == 200 {
      var newlines = 0
      // An event has two lines and a blank one.
      start = try await reply.response.peek(upTo: 1 << 20) { chunk in
        newlines += chunk.readableBytesView.count { $0 == UInt8(ascii: "\n") }
        return newlines < 3
      }
    }
    return quirks.adapted(toServer: reply.response.header("server"), start: Array(buffer: start))
  }

  private static func effort(in root: JSONNode, of api: ModelAPI) -> String? {
    api.effortField.split(separator: ".").reduce(root) { $0?.member(String($1)) }?.string
  }

  /// Returns the top-level fields that a repair removed. A renamed token limit does not count.
  private static func fields(of original: JSONNode, missingIn repaired: JSONNode) -> [String] {
    let limits = ["max_tokens", "max_completion_tokens"]
    var kept = Set(repaired.members.map(\.key))
    if !kept.isDisjoint(with: limits) { kept.formUnion(limits) }
    return original.members.map(\.key).filter { !kept.contains($0) }
  }
}
