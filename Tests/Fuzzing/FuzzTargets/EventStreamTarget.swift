import JSON
import LLMProtocols

/// Server-sent events do not depend on how they are split, and as a provider's stream they become
/// JSON events for a client of any API.
enum EventStreamTarget {
  private static let translations = Result {
    try ModelAPI.allCases.flatMap { client in
      let prompt = client == .responses ? "input" : "messages"
      let body =
        #"{"model":"m","stream":true,"max_tokens":9,"\#(prompt)":[{"role":"user","content":"hi"}]}"#
      let request = try GenerationRequest(parsing: Array(body.utf8), as: client)
      return try ModelAPI.allCases.filter { $0 != client }.map {
        try request.translatedBody(to: $0, identity: ModelRequestTarget.identity).translation
      }
    }
  }

  static func run(_ input: [UInt8]) throws -> Bool {
    let elements = parse([input])
    try require(parse(input.pieces) == elements, "the split does not matter")
    let small = ServerSentEventParser.Limits(lineBytes: 40, eventBytes: 60)
    try require(parse(input.pieces, small) == parse([input], small), "limits ignore the split")
    var events: [ServerSentEvent] = []
    for case .event(let event) in elements ?? [] { events.append(event) }
    try forward(events)
    for translation in try translations.get() {
      try translate(events, with: translation)
      if let (body, _) = try? translation.translate(stream: input) { try requireJSON(body) }
      guard let data = events.first?.data, let response = try? JSONDocument(parsing: data) else {
        continue
      }
      if let (body, _) = try? translation.translate(response.root) { try requireJSON(body) }
      _ = try? translation.translateToStream(response.root)
    }
    return !events.isEmpty
  }

  private static func parse(
    _ pieces: [[UInt8]], _ limits: ServerSentEventParser.Limits = .init()
  ) -> [ServerSentElement]? {
    var parser = ServerSentEventParser(limits: limits)
    return try? pieces.flatMap { try parser.parse($0) }
  }

  /// Does what the gateway does if the client and the provider have the same API.
  private static func forward(_ events: [ServerSentEvent]) throws {
    var meter = UsageMeter()
    var rewriter = ChunkRewriter(hidesUsage: true)
    var accumulator = CompletionAccumulator()
    var repair = ResponsesStreamRepair()
    for event in events {
      if let event = MessagesEvent(parsing: event.data) { meter.observe(event) }
      if let event = try? ResponsesEvent(parsing: event.data) {
        meter.observe(repair.repair(event))
      }
      guard case .chunk(let chunk) = try? ChatStreamPayload(parsing: event.data) else { continue }
      meter.observe(chunk)
      try? accumulator.add(chunk)
      if let data = rewriter.rewrite(chunk, data: event.data) { try requireJSON(data) }
    }
    try requireJSON(accumulator.encoded)
    let usage = meter.reading(promptTokens: 1).usage
    try require(usage.input >= 0 && usage.output >= 0, "usage is not negative")
  }

  private static func translate(_ events: [ServerSentEvent], with translation: Translation) throws {
    let broken = APIError.badGateway("The stream is broken.").error
    var translator = translation.makeStreamTranslator()
    var output: [ServerSentEvent] = []
    for event in events where !translator.translate(event, into: &output) {
      translator.fail(broken, into: &output)
    }
    if !translator.finish(into: &output) { translator.fail(broken, into: &output) }
    for event in output where !event.data.elementsEqual("[DONE]".utf8) {
      try requireJSON(event.data)
    }
  }

  private static func requireJSON(_ bytes: [UInt8]) throws {
    try require(
      (try? JSONDocument(parsing: bytes, limits: .init(depth: 512))) != nil,
      "this is JSON: \(String(decoding: bytes, as: UTF8.self))")
  }
}
