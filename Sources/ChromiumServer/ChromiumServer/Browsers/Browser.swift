import Core
import Glibc

/// One browser: its processes, its profile, and where it speaks.
///
/// It belongs to the ``BrowserPool`` that runs it, from ``Stage/starting`` to `Stage.gone`.
final class Browser: Sendable {
  enum Stage: Sendable, Hashable {
    case starting
    case ready(BrowserDetails)
    /// Its processes and files are gone.
    case gone(End)
  }

  enum End: Sendable, Hashable {
    /// Somebody wanted it.
    case asked
    /// It ended by itself, or did not come up. In words.
    case failed(String)
  }

  struct State: Sendable {
    var stage = Stage.starting
    /// Its first process, with which its session of processes began.
    var leader: Int32?
    var address: DevToolsAddress?
    /// The last lines of what it said.
    var lines: [String] = []
    /// Nothing more will come.
    var isSilent = false
    /// How this process tells it something itself, while it can be used.
    var control: BrowserControl?
    /// Somebody wants it to end, or it has.
    var isEnding = false
    /// Its first process has ended, or there was none.
    var end: End?
  }

  let name: String
  let tree: ProcessTree
  let state = Observed(State())
  let began = ContinuousClock.now

  init(name: String, tree: ProcessTree) {
    self.name = name
    self.tree = tree
  }

  /// Ends it, soon.
  func stop() { state.update { $0.isEnding = true } }

  /// Returns when nothing is left of it.
  func waitUntilGone() async throws -> End {
    try await state.first { state in
      if case .gone(let end) = state.stage { end } else { nil }
    }
  }

  /// Returns when it cannot be used any more.
  func waitUntilOver() async throws -> End { try await state.first { $0.end } }

  /// Returns when it can be used.
  func waitUntilReady() async throws -> BrowserDetails {
    let outcome: Result<BrowserDetails, BrowserFailure> = try await state.first { state in
      switch state.stage {
      case .starting: nil
      case .ready(let details): .success(details)
      case .gone(.asked): .failure(BrowserFailure("the server is about to end"))
      case .gone(.failed(let reason)): .failure(BrowserFailure(reason))
      }
    }
    return try outcome.get()
  }

  /// Nil unless it can be used now.
  var details: BrowserDetails? {
    if case .ready(let details) = state.current.stage { details } else { nil }
  }

  var isGone: Bool { if case .gone = state.current.stage { true } else { false } }

  func note(line: String) {
    state.update { state in
      state.lines.append(line)
      if state.lines.count > 20 { state.lines.removeFirst() }
    }
  }
}

/// What a browser says of itself.
struct BrowserDetails: Sendable, Hashable {
  let address: DevToolsAddress
  /// As `Browser.getVersion` answers.
  var version: BrowserVersion
}

/// https://chromedevtools.github.io/devtools-protocol/tot/Browser/#method-getVersion
struct BrowserVersion: Sendable, Hashable {
  var product = ""
  var protocolVersion = ""
  var revision = ""
  var userAgent = ""
  var jsVersion = ""
}

extension Browser {
  /// Of all its processes, in bytes. Blocks for some milliseconds.
  func memory() -> Int { tree.memory(leader: state.current.leader) }
}
