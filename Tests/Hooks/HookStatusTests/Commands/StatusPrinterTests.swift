import Coordination
import Core
import JSON
import PodContract
import Synchronization
import TestSupport
import Testing

@testable import HookCommands
@testable import HookStatus

@Suite(.timeLimit(.minutes(2))) struct StatusPrinterTests {
  /// The store's scripted results and the captured output.
  private final class Script: Sendable {
    struct State {
      var held: [String] = []
      var isUnavailable = false
      /// The number of writes before standard output closes.
      var readers = Int.max
      var written: [String] = []
      var warnings: [String] = []
    }
    let state = Mutex(State())

    func change(_ body: (inout State) -> Void) { state.withLock { body(&$0) } }

    @Sendable func read() throws -> StatusResult {
      try state.withLock { state in
        if state.isUnavailable { throw StoreError(.noQuorum, key: nil, quorum: 1, members: 1) }
        let reports = state.held.map {
          KeyReport(
            key: NamespacedKey(namespace: "demo", key: $0),
            snapshot: LockSnapshot(
              owner: LockOwnership(
                record: LockRecord(token: Token($0), holder: Holder(pod: "pod-\($0)", since: 0)),
                timeLeft: .seconds(9)),
              fencingToken: 1))
        }
        return StatusResult(.lock, reports)
      }
    }

    func output(isTerminal: Bool) -> TerminalOutput {
      TerminalOutput(
        isTerminal: isTerminal, isColored: false, height: { 10 },
        write: { text in
          self.state.withLock { state in
            state.written.append(text)
            state.readers -= 1
            return state.readers > 0
          }
        }, warn: { text in self.change { $0.warnings.append(text) } })
    }
  }

  private let time = ManualTime(unixSeconds: 1000)
  private let script = Script()

  private func printer(
    _ format: OutputFormat, isTerminal: Bool = false
  ) -> StatusPrinter {
    StatusPrinter(
      format: format, isWatching: false, output: script.output(isTerminal: isTerminal), time: time)
  }

  /// Runs `body` concurrently with the watch, which is asleep whenever `body` runs.
  private func watching(
    _ printer: StatusPrinter, _ body: () async throws -> Void
  ) async throws {
    let script = script
    let watch = Task { try await printer.watch { try script.read() } }
    await time.settle()
    try await body()
    watch.cancel()
    await #expect(throws: CancellationError.self) { try await watch.value }
  }

  private var written: [String] { script.state.withLock { $0.written } }
  private var warnings: [String] { script.state.withLock { $0.warnings } }

  @Test func emptyResultPrintsTheHeaderAndANotice() async throws {
    try await printer(.table).run(script.read)
    #expect(written == ["KEY   POD   NODE   AGE   TIME LEFT   FENCING TOKEN\n"])
    #expect(warnings == ["No locks are held."])
    try await printer(.json).run(script.read)
    try await printer(.name).run(script.read)
    #expect(written.dropFirst() == ["[]\n", ""])
    #expect(warnings.count == 1)
  }

  @Test func jsonEscapesControlCharacters() async throws {
    script.change { $0.held = ["x\u{9b}2J"] }
    try await printer(.json).run(script.read)
    #expect(written.joined().contains(#"x\u009b2J"#))
    #expect(!written.joined().unicodeScalars.contains("\u{9b}"))
  }

  @Test func itPrintsAgainOnlyWhatChanged() async throws {
    script.change { $0.held = ["a"] }
    try await watching(printer(.name)) {
      await time.step(3)
      #expect(written == ["demo/a\n"])
      script.change { $0.held = ["a", "b"] }
      await time.step(2)
      #expect(written == ["demo/a\n", "\n", "demo/a\ndemo/b\n"])
    }
  }

  @Test func outageIsReportedOnceAndRetried() async throws {
    script.change { $0.held = ["a"] }
    try await watching(printer(.json)) {
      script.change { $0.isUnavailable = true }
      await time.step(3)
      #expect(warnings.count == 1 && warnings[0].hasPrefix("warning: "))
      script.change {
        $0.isUnavailable = false
        $0.held = []
      }
      await time.step()
      #expect(written.count == 2 && written.last == "[]\n")
    }
  }

  @Test func terminalShowsAnOutageBelowTheTable() async throws {
    script.change { $0.held = ["a"] }
    try await watching(printer(.table, isTerminal: true)) {
      script.change { $0.isUnavailable = true }
      await time.step()
      #expect(written[1].contains("demo/a") && written[1].contains("\nwarning: "))
      script.change { $0.isUnavailable = false }
      await time.step()
      #expect(written[2].hasPrefix("\u{1B}[3F") && !written[2].contains("warning"))
      #expect(warnings == [])
    }
  }

  /// A script would read the text after a line break as another key.
  @Test func nameOutputOmitsKeysWithControlCharacters() async throws {
    script.change { $0.held = ["a", "b\nother/c", "\u{1B}[2J"] }
    try await printer(.name).run(script.read)
    #expect(written == ["demo/a\n"])
    #expect(warnings.count == 1 && warnings[0].hasPrefix("warning: 2 "))
  }

  @Test func firstReadMustSucceed() async throws {
    script.change { $0.isUnavailable = true }
    await #expect(throws: StoreError.self) {
      try await printer(.table).watch { [script] in try script.read() }
    }
  }

  @Test func watchEndsWhenOutputIsClosed() async throws {
    script.change { $0.readers = 1 }
    try await printer(.json).watch { [script] in try script.read() }
    #expect(written.count == 1)
  }

  @Test func terminalIsRedrawnInPlaceAndAgesAdvance() async throws {
    script.change { $0.held = ["a"] }
    try await watching(printer(.table, isTerminal: true)) {
      await time.step()
      #expect(written.count == 2)
      #expect(written[0].hasPrefix("\u{1B}[J") && written[1].hasPrefix("\u{1B}[2F\u{1B}[J"))
      script.change { $0.held = (1...20).map(String.init) }
      await time.step(2)
      // Output taller than the terminal is clipped.
      #expect(written[2].count { $0 == "\n" } == 9 && written[2].contains("…\n"))
      #expect(written[3].hasPrefix("\u{1B}[9F"))
    }
  }
}
