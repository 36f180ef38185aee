import Core
import LocalServers
import Logging
import ObjectStore
import ServiceKit
import Testing

@testable import KeyValueServer

@Suite struct AccessLogTests {
  private let lines = Observed("")

  private func logger(_ level: Logger.Level) -> Logger {
    Logger(label: "test") { label in
      JSONLogHandler(
        label: label, level: level,
        sink: LogSink { [lines] line in lines.update { $0 += String(decoding: line, as: UTF8.self) }
        }
      )
    }
  }

  @Test func anAbortedReadIsLogged() async throws {
    _ = try await response(
      to: "GET /the-key HTTP/1.1\r\nhost: localhost\r\n\r\n",
      from: ScriptedStore(failsAfterBytes: 300_000),
      logger: logger(.warning))
    #expect(lines.current.contains("the store failed"))
    #expect(lines.current.contains("the-key"))
  }

  @Test func logLinesContainNoTokensOrValues() async throws {
    try await withTemporaryDirectory { directory in
      let path = directory + "/tokens.json"
      try writeFile(#"{"tokens": [{"token": "geheim", "rights": ["write"]}]}"#, to: path)
      let logger = logger(.info)
      let tokens = try TokenTable.file(at: path, logger: logger)
      for token in ["geheim", "unbekannt"] {
        _ = try await response(
          to:
            "PUT /the-key HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: 7\r\n"
            + "authorization: Bearer \(token)\r\n\r\nvaluable",
          from: MemoryObjectStore(), logger: logger, logsEveryRequest: true, tokens: tokens)
      }
    }
    #expect(lines.current.contains("the-key"))
    #expect(lines.current.contains("200") && lines.current.contains("401"))
    for secret in ["geheim", "unbekannt", "valuabl"] { #expect(!lines.current.contains(secret)) }
  }
}
