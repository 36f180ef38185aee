package import Logging
import ServiceLifecycle
import Synchronization

/// A value parsed from a file and reloaded when the file changes.
///
/// ``run()`` polls the file, and ``refresh()`` checks it on demand. If a new version is invalid,
/// the error is logged and the previous value stays in use.
package final class ReloadingFile<Value: Sendable>: Service, CustomStringConvertible {
  private struct State {
    var value: Value
    /// `nil` if the file did not exist.
    var stamp: FileStamp?
  }

  /// The file's name in messages, such as "tokens file".
  package let description: String
  private let path: String
  private let limit: Int
  private let interval: Duration
  private let logger: Logger
  private let parse: @Sendable ([UInt8]) throws -> Value
  private let onChange: @Sendable (Value) -> Void
  private let onFailure: @Sendable () -> Void
  private let state: Mutex<State>

  /// Loads the file, and throws if it is unreadable or invalid.
  ///
  /// - Parameters:
  ///   - name: The file's name in messages, such as "tokens file".
  ///   - path: The file to read.
  ///   - limit: The maximum size in bytes.
  ///   - interval: How often the file is checked.
  ///   - logger: Receives reloads and failures.
  ///   - onChange: Called with each value after the first.
  ///   - onFailure: Called for each new version that is invalid.
  ///   - parse: Parses the contents. Its errors are logged, so they must not contain secrets.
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
    // Taken before reading, so that a concurrent change is detected next time.
    let stamp = FileStamp(path)
    do {
      let bytes = try SmallFile.read(path, limit: limit)
      state = Mutex(State(value: try parse(bytes), stamp: stamp))
    } catch {
      throw FatalError(
        "the \(name) \(path) cannot be used: \(Self.describe(error))")
    }
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: interval)) != nil { refresh() }
    }
  }

  /// The latest valid contents.
  package var value: Value { state.withLock { $0.value } }

  /// Reloads the file if it has changed. Returns whether there is a new value.
  @discardableResult
  package func refresh() -> Bool {
    let stamp = FileStamp(path)
    guard state.withLock({ $0.stamp != stamp }) else { return false }
    do {
      let value = try parse(try SmallFile.read(path, limit: limit))
      state.withLock { $0 = State(value: value, stamp: stamp) }
      onChange(value)
      logger.notice("File reloaded", metadata: ["file": "\(description)", "path": "\(path)"])
      return true
    } catch {
      state.withLock { $0.stamp = stamp }
      onFailure()
      logger.error(
        "File is invalid, keeping its previous contents",
        metadata: [
          "file": "\(description)", "path": "\(path)", "reason": "\(Self.describe(error))",
        ])
      return false
    }
  }

  private static func describe(_ error: any Error) -> String {
    (error as? SmallFile.Failure)?.reason ?? "\(error)"
  }
}
