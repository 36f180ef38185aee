import Synchronization
package import Tracing

/// A span of ``OTLPTracer``. If it is not sampled, it only propagates the trace context.
package struct OTLPSpan: Tracing.Span {
  package let context: InstrumentationContext

  /// `nil` if the span is not recorded.
  private let recording: Recording?

  init(context: InstrumentationContext, recording: Recording? = nil) {
    self.context = context
    self.recording = recording
  }

  package var isRecording: Bool { recording?.isOpen ?? false }

  package var operationName: String {
    get { recording?.read(\.name) ?? "" }
    nonmutating set { recording?.update { $0.name = newValue } }
  }

  package var attributes: SpanAttributes {
    get { recording?.read(\.attributes) ?? [:] }
    nonmutating set { recording?.update { $0.attributes = newValue } }
  }

  package func setStatus(_ status: SpanStatus) { recording?.update { $0.status = status } }

  package func addEvent(_ event: SpanEvent) {
    recording?.update { span in
      if span.events.count < SpanRecord.maximumItems {
        span.events.append(event)
      } else {
        span.droppedEvents += 1
      }
    }
  }

  /// Does nothing: no program links spans.
  package func addLink(_ link: SpanLink) {}

  /// Records an `exception` event with the error's type and message.
  package func recordError<Instant: TracerInstant>(
    _ error: any Error, attributes: SpanAttributes, at instant: @autoclosure () -> Instant
  ) {
    guard isRecording else { return }
    var attributes = attributes
    attributes["exception.type"] = String(reflecting: type(of: error))
    attributes["exception.message"] = String(describing: error)
    addEvent(SpanEvent(name: "exception", at: instant(), attributes: attributes))
  }

  package func end<Instant: TracerInstant>(at instant: @autoclosure () -> Instant) {
    recording?.end(at: instant().nanosecondsSinceEpoch)
  }
}

extension OTLPSpan {
  /// The mutable data of a span, which is queued for export when the span ends.
  final class Recording: Sendable {
    /// `nil` once the span has ended.
    private let span: Mutex<SpanRecord?>
    private let queue: SpanQueue

    init(_ span: SpanRecord, queue: SpanQueue) {
      self.span = Mutex(span)
      self.queue = queue
    }

    var isOpen: Bool { span.withLock { $0 != nil } }

    func read<Value: Sendable>(_ value: (SpanRecord) -> Value) -> Value? {
      span.withLock { $0.map(value) }
    }

    func update(_ body: (inout SpanRecord) -> Void) {
      span.withLock { span in
        if var open = span.take() {
          body(&open)
          span = open
        }
      }
    }

    func end(at time: UInt64) {
      guard var ended = span.withLock({ $0.take() }) else { return }
      ended.end = max(time, ended.start)
      queue.append(ended)
    }
  }
}
