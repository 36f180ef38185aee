import HTTPServer
import Logging
import NIOHTTP1
import ObjectStore
import ServiceKit

/// Logs storage backend errors and, optionally, every request. Never logs values or tokens.
struct AccessLog: Sendable {
  let logger: Logger
  let access: AccessControl
  /// Whether requests are logged at info level instead of debug level.
  let logsEveryRequest: Bool

  /// Logs a request that has completed or failed.
  func log(_ context: borrowing RequestContext, since start: ContinuousClock.Instant) {
    guard logsEveryRequest || logger.logLevel <= .debug else { return }
    var metadata = Self.metadata(context)
    for (key, text) in context.exchange.clientFields { metadata[key] = text.map { .string($0) } }
    if let credential = access.credential(of: context) { metadata["credential"] = "\(credential)" }
    if let destination = context.destination { metadata["destination"] = "\(destination)" }
    metadata["status"] = "\(context.status?.code ?? 0)"
    metadata["seconds"] = "\((.now - start).seconds)"
    metadata["bytes_in"] = "\(context.bytesReceived)"
    metadata["bytes_out"] = "\(context.bytesSent)"
    if let failure = context.failure { metadata["error"] = "\(failure)" }
    logger.log(level: logsEveryRequest ? .info : .debug, "request", metadata: metadata)
  }

  /// Logs a store error, at a level that depends on its kind.
  func log(_ error: ObjectStoreError, _ context: borrowing RequestContext) {
    let level: Logger.Level =
      switch error.kind {
      case .conditionFailed, .sourceFailed, .tooLarge, .cancelled: .debug
      case .invalidKey, .conflict, .unsupported: .debug
      case .unavailable, .busy: .warning
      case .full, .denied, .corrupt, .format: .error
      }
    guard level >= logger.logLevel else { return }
    var metadata = Self.metadata(context)
    metadata["kind"] = "\(error.kind)"
    metadata["reason"] = "\(error.message)"
    logger.log(level: level, "the store failed", metadata: metadata)
  }

  private static func metadata(_ context: borrowing RequestContext) -> Logger.Metadata {
    var metadata: Logger.Metadata = ["method": "\(context.exchange.request.method.rawValue)"]
    if case .key(let key) = context.target { metadata["key"] = "\(key)" }
    return metadata
  }
}
