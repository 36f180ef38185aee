package import Logging
import ServiceLifecycle
import Synchronization

/// A value parsed from a file and reloaded when the file changes.
///
/// ``run()`` polls the file, and ``refresh()`` checks it on demand. If a new version is invalid,
/// the error is logged and the previous value stays in use.
package final class ReloadingFile<Value: Sendable>: Service, CustomStringConvertible {
  /// Makes a value, and records each file that it reads, also when it throws.
  package typealias Loader = @Sendable (inout WatchedFiles) throws -> Value

  private struct State {
    var value: Value
    /// The files of the last attempt, successful or not.
    var files: WatchedFiles
    var failure: String?
  }

  /// The file's name in messages, such as "tokens file".
  package let description: String
  private let path: String
  private let logger: Logger
  private let load: Loader
  private let onFailure: @Sendable () -> Void
  private let state: Mutex<State>

  /// Loads the file, and throws if it is unreadable or invalid.
  ///
  /// - Parameters:
  ///   - name: The file's name in messages, such as "tokens file".
  ///   - path: The file to read.
  ///   - limit: The maximum size in bytes.
  ///   - logger: Receives reloads and failures.
  ///   - onFailure: Called for each new version that is invalid.
  ///   - parse: Parses the contents. Its errors are logged, so they must not contain secrets.
  package convenience init(
    _ name: String, path: String, limit: Int, logger: Logger,
    onFailure: @escaping @Sendable () -> Void = {},
    parse: @escaping @Sendable ([UInt8]) throws -> Value
  ) throws(FatalError) {
    let load: Loader = { files in try parse(try files.read(path, limit: limit)) }
    var files = WatchedFiles()
    let value: Value
    do {
      value = try load(&files)
    } catch {
      throw FatalError("the \(name) \(path) cannot be used: \(error)")
    }
    self.init(
      name, path: path, value: value, files: files, logger: logger, onFailure: onFailure,
      load: load)
  }

  /// Starts with a `value` that was made from `files`, for a file that names other files. A change
  /// of any of them calls `load`.
  package init(
    _ name: String, path: String, value: Value, files: WatchedFiles, logger: Logger,
    onFailure: @escaping @Sendable () -> Void, load: @escaping Loader
  ) {
    description = name
    self.path = path
    self.logger = logger
    self.onFailure = onFailure
    self.load = load
    state = Mutex(State(value: value, files: files))
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: .milliseconds(500))) != nil { refresh() }
    }
  }

  /// The latest valid contents.
  package var value: Value { state.withLock { $0.value } }

  /// Why the current version of the file is not in use; nil if it is.
  package var failure: String? { state.withLock { $0.failure } }

  /// Reloads the file if it has changed.
  package func refresh() {
    let previous = state.withLock { $0.files }
    if previous.hasChanged { reload() }
  }

  /// Reloads the file even if it is unchanged, because something else that decides on its validity has changed.
  package func reload() {
    var files = WatchedFiles()
    do {
      let value = try load(&files)
      state.withLock { $0 = State(value: value, files: files) }
      logger.notice("File reloaded", metadata: ["file": "\(description)", "path": "\(path)"])
    } catch {
      state.withLock { $0 = State(value: $0.value, files: files, failure: "\(error)") }
      onFailure()
      logger.error(
        "File is invalid, keeping its previous contents",
        metadata: ["file": "\(description)", "path": "\(path)", "reason": "\(error)"])
    }
  }

  /// Looks something up in the contents. A miss reloads the file and tries again, so that an entry,
  /// such as a token, works as soon as it is added.
  package func find<Entry>(_ lookUp: (Value) -> Entry?) -> Entry? {
    if let entry = lookUp(value) { return entry }
    // Even if this call finds no change, another thread may have reloaded the file meanwhile.
    refresh()
    return lookUp(value)
  }
}
