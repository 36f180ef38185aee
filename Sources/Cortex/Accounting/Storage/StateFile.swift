import Core
import CoreMetrics
import FoundationEssentials
import Glibc
import JSON
import LLMProtocols
package import Logging
import Metrics
import NIOPosix
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Saves in one file what a gateway without Redis keeps in memory.
///
/// The first line has the format's version. Each further line is a JSON list: the name of a ``SavedTable`` and one of
/// its records. Changed records are appended four times a second, so a request waits for the disk only if it
/// spends a budget's rest. When the file has doubled, a new one with only the current records replaces it, and
/// appending goes on meanwhile.
package final class StateFile: Service {
  /// Why a gateway cannot have the file.
  package struct OpenError: Error {
    package let reason: String
    /// Whether the file does not exist and cannot be created, so that no data is at stake.
    package let isAbsent: Bool
  }

  private struct State {
    var file: LockedFile
    /// The bytes that the last rewrite has left, and those appended since.
    var rewrittenBytes = 0
    var appendedBytes = 0
    /// While a rewrite runs: the changes that the new file must end with.
    var carried: [UInt8]?
    /// Whether an append has failed. The file may then end in half a line, and only a rewrite has all records.
    var isBehind = false
  }

  private static let version = 1
  private static let interval = Duration.milliseconds(250)
  private static let maximumWait = Duration.seconds(1)
  private static let rewriteInterval = Duration.seconds(2)
  private static let chunkBytes = 1 << 16
  /// One appends while the other rewrites.
  private static let threads: NIOThreadPool = {
    let threads = NIOThreadPool(numberOfThreads: 2)
    threads.start()
    return threads
  }()

  private let path: String
  private let tables: [String: any SavedTable]
  private let rewriteThreshold: Int
  private let logger: Logger
  /// It is held during writes, so only `threads` may take it once the gateway runs.
  private let state: Mutex<State>
  private let isUnsaved = Gauge(label: "cortex_state_unsaved")

  /// Locks or creates the file, and restores the tables from it.
  ///
  /// - Parameters:
  ///   - path: The file. A symbolic link is followed.
  ///   - tables: By their names in the file.
  ///   - rewriteThreshold: The least number of appended bytes that causes a rewrite.
  ///   - logger: Reports writes that fail.
  /// - Throws: If the file is in use, damaged, of a later version, or cannot be written. It is then unchanged.
  package init(
    path: String, tables: [String: any SavedTable], rewriteThreshold: Int = 1 << 20, logger: Logger
  ) throws(OpenError) {
    let file = try Self.open(path, restoring: tables, logger: logger)
    // Only now does the target of a link certainly exist. A rewrite must replace that, and not the link.
    self.path = URL(filePath: path).resolvingSymlinksInPath().path
    self.tables = tables
    self.rewriteThreshold = rewriteThreshold
    self.logger = logger
    state = Mutex(State(file: file))
    for table in tables.values { table.takeChanges { _ in } }
    do { try rewrite() } catch { throw OpenError(reason: "\(error)", isAbsent: false) }
    for table in tables.values { table.setSaving { [weak self] in await self?.saveNow() ?? false } }
  }

  /// Saves changes until the shutdown, and then once more. Stop it after everything that changes the tables.
  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      async let rewriting: Void = repeating(every: Self.rewriteInterval) { self.rewriteIfDue() }
      await repeating(every: Self.interval) { self.save() }
      await rewriting
    }
    await onThread {
      self.save()
      if self.state.withLock({ $0.isBehind }) { self.rewriteIfDue() }
    }
  }

  /// Saves the changes, but does not wait long for a disk that hangs. Returns whether they are saved.
  private func saveNow() async -> Bool {
    let isSaved = Observed<Bool?>(nil)
    Self.threads.submit { _ in
      self.save()
      let isBehind = self.state.withLock { $0.isBehind }
      isSaved.update { $0 = !isBehind }
    }
    let result: Bool? = try? await withDeadline(.now + Self.maximumWait) {
      try await isSaved.first { (saved: Bool?) -> Bool? in saved }
    }
    return result == true
  }

  /// Restores one table from a file that a gateway may be using.
  static func read(_ table: any SavedTable, named name: String, at path: String) throws {
    try restore([name: table], from: SmallFile.read(path, limit: 1 << 30), only: name)
  }

  /// Appends the changed records. It blocks.
  func save() {
    state.withLock { state in
      var lines: [UInt8] = []
      for (name, table) in tables { table.takeChanges { Self.write($0, of: name, to: &lines) } }
      state.carried?.append(contentsOf: lines)
      guard !state.isBehind else { return }
      do {
        guard state.file.isAt(path) else { throw FatalError("it was removed or replaced") }
        if lines.isEmpty { return }
        try state.file.append(lines)
        try state.file.synchronize()
        state.appendedBytes += lines.count
      } catch {
        state.isBehind = true
        isUnsaved.record(1)
        logger.error(
          "The state file cannot be written; a restart would lose the latest spend",
          metadata: ["path": "\(path)", "reason": "\(error)"])
      }
    }
  }

  /// Rewrites the file if it has doubled or lacks records. It blocks.
  func rewriteIfDue() {
    let (isBehind, hasDoubled) = state.withLock {
      ($0.isBehind, $0.appendedBytes > max($0.rewrittenBytes, rewriteThreshold))
    }
    guard isBehind || hasDoubled else { return }
    do {
      try rewrite()
      if isBehind { logger.notice("The state file is complete again") }
    } catch {
      // Until an append fails and is reported, the present file has everything.
      logger.debug("The state file cannot be rewritten", metadata: ["reason": "\(error)"])
    }
  }

  private func rewrite() throws {
    let temporary = path + ".new"
    let next = try LockedFile(temporary)
    state.withLock { $0.carried = [] }
    do {
      try next.truncate()
      let size = try writeAllRecords(to: next)
      try next.synchronize()
      try state.withLock { state in
        let carried = state.carried ?? []
        try next.append(carried)
        try next.synchronize()
        // If the file was removed, another gateway may have made a new one.
        if !state.file.isAt(path) { state.file = try LockedFile(path) }
        try LockedFile.move(temporary, to: path)
        state = State(file: next, rewrittenBytes: size, appendedBytes: carried.count)
        isUnsaved.record(0)
      }
    } catch {
      state.withLock { $0.carried = nil }
      unlink(temporary)
      throw error
    }
  }

  /// Returns the number of bytes.
  private func writeAllRecords(to file: LockedFile) throws -> Int {
    var lines = Array("{\"format\":\"cortex-api state\",\"version\":\(Self.version)}\n".utf8)
    var size = 0
    var failure: (any Error)?
    func flush() {
      do { if failure == nil { try file.append(lines) } } catch { failure = error }
      size += lines.count
      lines.removeAll(keepingCapacity: true)
    }
    for (name, table) in tables {
      table.forEachRecord { fields in
        Self.write(fields, of: name, to: &lines)
        if lines.count >= Self.chunkBytes { flush() }
      }
    }
    flush()
    if let failure { throw failure }
    return size
  }

  private func repeating(every interval: Duration, _ work: @escaping @Sendable () -> Void) async {
    while (try? await Task.sleep(for: interval)) != nil { await onThread(work) }
  }

  /// Runs `work` even if the task is cancelled.
  private func onThread(_ work: @escaping @Sendable () -> Void) async {
    await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
      Self.threads.submit { _ in
        work()
        continuation.resume()
      }
    }
  }

  private static func write(_ fields: [JSONValue], of table: String, to lines: inout [UInt8]) {
    lines += JSONValue.array([.string(table)] + fields).encoded
    lines.append(UInt8(ascii: "\n"))
  }

  private static func open(
    _ path: String, restoring tables: [String: any SavedTable], logger: Logger
  ) throws(OpenError) -> LockedFile {
    do {
      let file = try LockedFile(path)
      let bytes = try file.read()
      try restore(tables, from: bytes)
      if let last = bytes.last, last != UInt8(ascii: "\n") {
        logger.warning(
          "The state file ends within a record; what followed it is lost",
          metadata: ["path": "\(path)"])
      }
      return file
    } catch is LockedFile.InUse {
      throw OpenError(
        reason:
          "another gateway is using it. Each gateway needs its own --state-file, and replicas need "
          + "--redis-address", isAbsent: false)
    } catch {
      throw OpenError(reason: "\(error)", isAbsent: access(path, F_OK) != 0)
    }
  }

  /// - Parameter only: The name of a table, if the records of all others are to be skipped.
  private static func restore(
    _ tables: [String: any SavedTable], from bytes: [UInt8], only: String? = nil
  ) throws {
    if bytes.isEmpty { return }
    func parse(_ line: ArraySlice<UInt8>) -> JSONNode? {
      try? JSONDocument(parsing: Array(line), limits: .init(bytes: 32 << 20)).root
    }
    // What follows the last line break is the start of a record that a crash has cut off.
    let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
      .dropLast()
    guard let header = lines.first.flatMap(parse),
      header.member("format")?.isString("cortex-api state") == true
    else { throw FatalError("it is not a state file of cortex-api") }
    guard header.member("version")?.integer == version else {
      throw FatalError(
        "a later cortex-api has written it, and this one reads only version \(version)")
    }
    let start = only.map { Array("[\"\($0)\"".utf8) } ?? []
    for (line, number) in zip(lines, 1...).dropFirst() where line.starts(with: start) {
      let fields = parse(line)?.elements ?? []
      guard let name = fields.first?.string,
        tables[name]?.restore(Array(fields.dropFirst())) == true
      else {
        throw FatalError(
          "line \(number) is damaged; delete that line to keep the rest. If it has revoked a personal key, "
            + "revoke that key again")
      }
    }
  }
}
