import LocalServers
import Logging
import Testing

@testable import ResumableStreams

extension Logger {
  static var silent: Logger { Logger(label: "test") { _ in SwiftLogNoOpLogHandler() } }
}

extension ResumedEvents {
  /// All events until the end, as text.
  func texts() async throws -> [String] {
    try await withDeadline(.seconds(120), "the stream comes to its end") {
      var texts: [String] = []
      for try await event in self { texts.append(event.text) }
      return texts
    }
  }

  /// Reads a stream that is expected to fail. Returns its events and the error.
  func failure() async throws -> (texts: [String], error: ResumeError?) {
    try await withDeadline(.seconds(120), "the stream fails") {
      var texts: [String] = []
      var iterator = makeAsyncIterator()
      do {
        while let event = try await iterator.next(isolation: nil) { texts.append(event.text) }
        return (texts, nil)
      } catch let error as ResumeError {
        return (texts, error)
      }
    }
  }
}

extension StoredEvent {
  var text: String { String(decoding: payload, as: UTF8.self) }
}

extension StreamWriter {
  @discardableResult
  func append(_ text: String) -> String { append(Array(text.utf8)) }
}

extension ResumableStreams {
  /// Returns the error of a resume that is expected to fail.
  func resumeError(
    of id: String, owner: String = "ann", sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> ResumeError {
    try #require(
      await #expect(throws: ResumeError.self, sourceLocation: sourceLocation) {
        _ = try await events(after: id, owner: owner)
      })
  }

  func texts(after id: String, owner: String = "ann") async throws -> [String] {
    try await events(after: id, owner: owner).texts()
  }
}
