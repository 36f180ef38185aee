package import ChromeDevTools
import Core

/// Records the events that a client delivers to a listener.
package struct EventRecorder: Sendable {
  fileprivate let results = Observed<[Result<CDPEvent, CDPError>]>([])

  package var isEmpty: Bool { results.current.isEmpty }

  /// Returns the next event, or throws the error that ended the session or the connection.
  package func next() async throws -> CDPEvent {
    _ = try await withDeadline(.now + .seconds(120)) { [results] in
      try await results.first { $0.first }
    }
    return try results.update { $0.removeFirst() }.get()
  }

  /// Returns the next event that matches, and drops those before it.
  package func first(where matches: (CDPEvent) -> Bool) async throws -> CDPEvent {
    while true {
      let event = try await next()
      if matches(event) { return event }
    }
  }
}

extension CDPClient {
  /// Starts to record events, optionally only those with the given names.
  package func events(of scope: CDPScope, _ methods: Set<String>? = nil) -> EventRecorder {
    let recorder = EventRecorder()
    _ = listen(to: scope) { event in
      guard methods?.contains(event.method) ?? true else { return }
      recorder.results.update { $0.append(.success(event)) }
    } onEnd: { error in
      recorder.results.update { $0.append(.failure(error)) }
    }
    return recorder
  }
}
