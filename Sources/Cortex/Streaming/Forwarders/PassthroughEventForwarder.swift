import LLMProtocols

/// Forwards the events of any other endpoint unchanged, looking only for usage.
struct PassthroughEventForwarder: EventTranslator {
  let failure: ErrorObject? = nil
  /// The estimated output as soon as any event has arrived.
  private let minimumOutputTokens: Int
  private var reportedUsage: TokenUsage?
  private var eventCount = 0
  private(set) var isFinished = false

  init(for endpoint: Endpoint) {
    minimumOutputTokens = endpoint == .images ? MediaEstimate.imageTokens : 1
  }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    if let found = TokenUsage.find(in: event.data) { reportedUsage = found }
    let isError =
      event.data.contains(text: #""error""#)
      && (try? ResponsesEvent(parsing: event.data))?.error != nil
    if !isError, event.data != ChunkEncoder.done { eventCount += 1 }
    output.append(ServerSentEvent(name: event.name, data: event.data))
    return true
  }

  /// These streams have no known final event.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { true }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    isFinished = true
    output.append(ServerSentEvent(name: "error", data: error.encoded))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading {
    if let reportedUsage { return UsageMeter.Reading(usage: reportedUsage, isEstimate: false) }
    // One token per event, except that the first partial image already costs most of an image.
    let output = eventCount == 0 ? 0 : max(eventCount, minimumOutputTokens)
    return UsageMeter.Reading(
      usage: TokenUsage(input: promptTokens, output: output), isEstimate: true)
  }
}
