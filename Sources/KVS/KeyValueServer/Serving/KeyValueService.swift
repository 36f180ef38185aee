import Core
import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import ObjectStore
import ServiceKit

/// Routes each request to its handler, turns errors into responses, and records logs and metrics.
final class KeyValueService: Sendable {
  static let keyMethods =
    "GET, HEAD, POST, PUT, DELETE, OPTIONS, LOCK, UNLOCK, PROPFIND, MKCOL, COPY, MOVE"
  private static let readMethods = "GET, HEAD, OPTIONS"

  private let reads: ReadHandler
  private let writes: WriteHandler
  private let listings: ListHandler
  private let locks: LockHandler
  private let directories: DirectoryHandler
  private let transfers: TransferHandler
  private let cors: CORSPolicy
  private let readiness: Readiness
  private let metrics: KeyValueMetrics
  private let accessLog: AccessLog

  init(
    options: ServingOptions, store: any ObjectStore, tokens: ReloadingFile<TokenTable>?,
    readiness: Readiness, clock: any TimeSource, metrics: KeyValueMetrics, logger: Logger
  ) {
    let access = AccessControl(
      tokens: tokens, trustedHeader: options.access.trustedHeader,
      anonymousReadPrefix: options.access.anonymousReadPrefix, browsers: options.browsers)
    let listing = KeyListing(store: store)
    listings = ListHandler(listing: listing, access: access)
    locks = LockHandler(
      locks: StateLocks(store: store, options.store, clock: clock), access: access)
    directories = DirectoryHandler(store: store, access: access, listing: listing)
    reads = ReadHandler(
      store: store, access: access, clock: clock,
      directoryIndex: options.servesDirectoryIndex ? directories : nil)
    writes = WriteHandler(
      store: store, access: access, clock: clock,
      maximumValueBytes: options.maximumValueBytes, lockHandler: locks, listing: listing,
      rebuildableKeys: options.store.rebuildableKeys)
    transfers = TransferHandler(store: store, access: access, listing: listing, locks: locks.locks)
    cors = options.access.cors
    accessLog = AccessLog(
      logger: logger, access: access, logsEveryRequest: options.logsEveryRequest)
    self.readiness = readiness
    self.metrics = metrics
  }

  /// Serves one request and returns the response status.
  ///
  /// - Throws: If the response could not be completed, in which case the connection must close.
  func respond(to exchange: HTTPExchange) async throws -> HTTPResponseStatus? {
    var context = RequestContext(exchange, cors: cors)
    let start = metrics.begin()
    defer {
      accessLog.log(context, since: start)
      metrics.end(context, since: start)
    }
    do {
      try await route(&context)
      return context.status
    } catch {
      context.failure = error
      throw error
    }
  }

  private func route(_ context: inout RequestContext) async throws {
    do throws(ErrorResponse) {
      context.headers = try RequestHeaders(context.exchange.request.headers)
      context.target = try RequestTarget(parsing: context.exchange.request.uri)
    } catch {
      return try await context.send(error)
    }
    do {
      switch (context.target, context.exchange.request.method) {
      case (_, .OPTIONS): try await options(&context)
      case (.key(let key), .GET): try await reads.get(key, &context)
      case (.key(let key), .HEAD): try await reads.head(key, &context)
      case (.key(let key), .PUT), (.key(let key), .POST): try await writes.put(key, &context)
      case (.key(let key), .DELETE): try await writes.delete(key, &context)
      case (.root(let query?), .GET), (.root(let query?), .HEAD):
        try await listings.list(query, &context)
      case (.key(let key), .LOCK), (.key(let key), .UNLOCK):
        try await locks.respond(key, &context)
      case (.key(let key), .PROPFIND): try await directories.findProperties(key, &context)
      case (.root, .PROPFIND): try await directories.findProperties(nil, &context)
      case (.key(let key), .MKCOL): try await directories.makeCollection(key.text, &context)
      case (.root, .MKCOL): try await directories.makeCollection("", &context)
      case (.key(let key), .COPY), (.key(let key), .MOVE):
        try await transfers.respond(key, &context)
      case (.root(nil), .GET), (.root(nil), .HEAD):
        guard reads.directoryIndex != nil else { throw ErrorResponse.badRequest("missing key") }
        try await directories.index("", &context)
      case (.root, .PUT), (.root, .POST), (.root, .DELETE), (.root, .LOCK), (.root, .UNLOCK),
        (.root, .COPY), (.root, .MOVE):
        throw ErrorResponse.badRequest("missing key")
      case (.health, .GET), (.health, .HEAD): try await context.send(text: "OK")
      case (.readiness, .GET), (.readiness, .HEAD): try await ready(&context)
      case (.health, _), (.readiness, _): throw ErrorResponse.methodNotAllowed(Self.readMethods)
      default: throw ErrorResponse.methodNotAllowed(Self.keyMethods)
      }
    } catch let response as ErrorResponse {
      try await context.send(response)
    } catch let error as ObjectStoreError {
      try await handle(error, &context)
    } catch let error as HTTPServerError {
      try await handle(error, &context)
    }
  }

  private func options(_ context: inout RequestContext) async throws {
    var head = context.makeHead(.noContent)
    switch context.target {
    case .key, .root, .server:
      head.add("allow", Self.keyMethods)
      head.add("dav", "1")
    case .health, .readiness: head.add("allow", Self.readMethods)
    }
    cors.addPreflight(to: &head, origin: context.headers.origin)
    try await context.exchange.respond(head)
  }

  private func ready(_ context: inout RequestContext) async throws {
    switch await readiness.health() {
    case .healthy: try await context.send(text: "OK")
    case .unhealthy(let reason): throw ErrorResponse(.serviceUnavailable, reason)
    }
  }

  /// Responds to a store error. If the response head is already sent, it rethrows to abort the
  /// connection, so that the client cannot mistake a truncated body for the whole value.
  private func handle(_ error: ObjectStoreError, _ context: inout RequestContext) async throws {
    if case .sourceFailed = error.kind, let cause = error.cause as? HTTPServerError {
      return try await handle(cause, &context)
    }
    let isExpired = error.kind == .cancelled && ProgressTracker.current?.isExpired == true
    let error = isExpired ? .noProgress(mayHaveRun: error.mayHaveRun) : error
    metrics.count(error.kind)
    accessLog.log(error, context)
    guard context.exchange.discardUnsentResponse() else { throw error }
    context.bytesSent = 0
    try await context.send(ErrorResponse(error, maximumValueBytes: writes.maximumValueBytes))
  }

  /// Responds to an incomplete request body. Rethrows if no response can be sent.
  private func handle(_ error: HTTPServerError, _ context: inout RequestContext) async throws {
    guard context.exchange.discardUnsentResponse() else { throw error }
    let response: ErrorResponse =
      switch error {
      case .closed, .lengthMismatch: throw error
      case .incompleteBody, .malformed: .badRequest("the body is incomplete: nothing was stored")
      case .timedOut:
        ErrorResponse(.requestTimeout, "timed out waiting for the body: nothing was stored")
      }
    try await context.send(response)
  }
}
