import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore

/// Where the events of an answer go.
protocol EventSink {
  /// Whether an error can still be the status of the answer.
  var isUntouched: Bool { get }

  /// Returns when there is room for more.
  mutating func send(_ events: [ServerSentEvent]) async throws

  /// The last events of an answer that has failed: no sign that the provider is well.
  mutating func send(failure events: [ServerSentEvent]) async throws

  /// Something that is no part of the answer, for whoever waits for it: on one line. Nobody gets it later.
  mutating func send(comment: String) async throws
}

extension EventSink {
  mutating func send(failure events: [ServerSentEvent]) async throws { try await send(events) }
}

/// The client's own connection.
struct ConnectionSink: EventSink {
  let exchange: HTTPExchange

  var isUntouched: Bool { exchange.isUnsent }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(events.reduce(0) { $0 + $1.data.count + $1.name.utf8.count + 32 })
    for event in events { ServerSentEventEncoder.append(event, to: &bytes) }
    try await exchange.write(ByteBuffer(bytes: bytes))
  }

  mutating func send(comment: String) async throws {
    try await exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.comment(comment)))
  }
}

extension ServerSentEventEncoder {
  static func comment(_ text: String) -> [UInt8] {
    var bytes: [UInt8] = []
    appendComment(text.utf8, to: &bytes)
    return bytes
  }
}

/// Notes when the first events went through.
struct TimedSink<Sink: EventSink>: EventSink {
  private var sink: Sink
  private let tell: FirstPart?
  private(set) var firstPart: ContinuousClock.Instant?

  init(_ sink: Sink, tell: FirstPart?) {
    self.sink = sink
    self.tell = tell
  }

  var isUntouched: Bool { sink.isUntouched }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    if firstPart == nil {
      let now = ContinuousClock.now
      firstPart = now
      await tell?(now)
    }
    try await sink.send(events)
  }

  mutating func send(failure events: [ServerSentEvent]) async throws { try await sink.send(events) }

  mutating func send(comment: String) async throws { try await sink.send(comment: comment) }
}

/// Brings the events of a provider to a client, each as soon as it is there.
struct EventRelay<Translation: EventTranslation>: AnswerSource {
  private let response: HTTPUpstreamResponse
  private var translation: Translation
  private let promptTokens: Int
  private var reader = EventReader()
  /// Why the rest does not come.
  private var failure: ErrorObject?

  /// - Parameter promptTokens: an estimate, where the provider does not count.
  init(_ response: HTTPUpstreamResponse, _ translation: Translation, promptTokens: Int) {
    self.response = response
    self.translation = translation
    self.promptTokens = promptTokens
  }

  var spent: UsageMeter.Reading { translation.spent(promptTokens: promptTokens) }

  mutating func run(
    to sink: inout some EventSink, settle: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError? {
    var events: [ServerSentEvent] = []
    while !translation.isOver, failure == nil {
      guard let bytes = try await next() else { break }
      read(bytes, into: &events)
      guard !events.isEmpty, failure == nil, !translation.isOver else { continue }
      try await sink.send(events)
      events.removeAll(keepingCapacity: true)
    }
    if translation.isOver {
      response.finish()
    } else if failure == nil, !translation.finish(into: &events) {
      failure = .brokenStream
    }
    if let failure {
      if events.isEmpty, sink.isUntouched { throw APIError(failure) }
      translation.breakOff(failure, into: &events)
    }
    await settle(spent)
    // In our own words: they go into logs and labels.
    let told: ErrorObject? = translation.failure.map { $0.blamesRequest ? .refused : .reported }
    guard let failure = failure ?? told else {
      if !events.isEmpty { try await sink.send(events) }
      return nil
    }
    if !events.isEmpty { try await sink.send(failure: events) }
    return APIError(failure)
  }

  /// The next bytes; nil at their end, also one that comes too early, which is then noted.
  private mutating func next() async throws -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      switch error.kind {
      case .cancelled: throw CancellationError()
      case .timedOut: failure = .stalledStream
      case .shutDown: failure = APIError.stopping.error
      default: failure = .brokenStream
      }
      return nil
    }
  }

  private mutating func read(_ bytes: ByteBuffer, into events: inout [ServerSentEvent]) {
    do throws(APIError) {
      for event in try reader.read(bytes) {
        guard translation.take(event, into: &events) else {
          failure = .unreadableStream
          return
        }
      }
    } catch {
      failure = .unreadableStream
    }
  }
}

extension APIError {
  /// An answer that broke off, with the status that it has if nothing was sent yet.
  init(_ failure: ErrorObject) {
    let status =
      switch failure.code {
      case APIError.stopping.error.code: APIError.stopping.status
      case ErrorObject.stalledStream.code: 504
      default: failure.blamesRequest ? 400 : 502
      }
    self.init(status: status, failure)
  }
}
