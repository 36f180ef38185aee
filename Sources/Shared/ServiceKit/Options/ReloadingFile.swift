package import Logging
import ServiceLifecycle
import Synchronization

/// What a file says, read again when the file changes.
///
/// It is looked at while ``run()`` runs, and when somebody asks. A new file that cannot be used
/// changes nothing but the log and what `onFailure` does: what was read before holds on.
package final class ReloadingFile<Value: Sendable>: Service, CustomStringConvertible {
  private struct State {
    var value: Value
    /// Nil: there was none.
    var stamp: FileStamp?
  }

  /// For messages: "tokens file".
  package let description: String
  private let path: String
  private let limit: Int
  private let interval: Duration
  private let logger: Logger
  private let parse: @Sendable ([UInt8]) throws -> Value
  private let onChange: @Sendable (Value) -> Void
  private let onFailure: @Sendable () -> Void
  private let state: Mutex<State>

  /// Reads the file.
  ///
  /// - Parameters:
  ///   - name: what it is, for messages: "tokens file".
  ///   - limit: the most bytes it may have.
  ///   - onChange: told of each new value but the first.
  ///   - onFailure: told of each new version that cannot be used.
  ///   - parse: its errors are shown to people as they are, so they hold no secrets.
  /// - Throws: if the file cannot be used.
  package init(
    _ name: String, path: String, limit: Int, interval: Duration = .milliseconds(500),
    logger: Logger, onChange: @escaping @Sendable (Value) -> Void = { _ in },
    onFailure: @escaping @Sendable () -> Void = {},
    parse: @escaping @Sendable ([UInt8]) throws -> Value
  ) throws(FatalError) {
    description = name
    self.path = path
    self.limit = limit
    self.interval = interval
    self.logger = logger
    self.onChange = onChange
    self.onFailure = onFailure
    self.parse = parse
    // The stamp first: what changes in between is read again.
    let stamp = FileStamp(path)
    do {
      let bytes = try SmallFile.read(path, limit: limit)
      state = Mutex(State(value: try parse(bytes), stamp: stamp))
    } catch {
      throw FatalError(
        "the \(name) \(path) cannot be used: \(Self.words(for: error))", cause: error)
    }
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: interval)) != nil { refresh() }
    }
  }

  package var value: Value { state.withLock { $0.value } }

  /// Reads the file if it is another.
  ///
  /// - Returns: whether there is a new value.
  @discardableResult
  package func refresh() -> Bool {
    let stamp = FileStamp(path)
    guard state.withLock({ $0.stamp != stamp }) else { return false }
    do {
      let value = try parse(try SmallFile.read(path, limit: limit))
      state.withLock { $0 = State(value: value, stamp: stamp) }
      logger.notice("File read again", metadata: ["file": "\(description)", "path": "\(path)"])
      onChange(value)
      return true
    } catch {
      state.withLock { $0.stamp = stamp }
      onFailure()
      logger.error(
        "A file cannot be used, what it said before holds on",
        metadata: [
          "file": "\(description)", "path": "\(path)", "reason": "\(Self.words(for: error))",
        ])
      return false
    }
  }

  private static func words(for error: any Error) -> String {
    (error as? SmallFile.Failure)?.reason ?? "\(error)"
  }
}
