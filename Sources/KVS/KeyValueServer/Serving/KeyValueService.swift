import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import ObjectStore
import ServiceKit

/// The rules of http-kvs: what each request asks of the store, and how its answer looks.
final class KeyValueService: Sendable {
  static let keyMethods = "GET, HEAD, POST, PUT, DELETE, OPTIONS, LOCK, UNLOCK, PROPFIND, MKCOL"
  private static let readMethods = "GET, HEAD, OPTIONS"

  private let reads: ReadHandler
  private let writes: WriteHandler
  private let listings: ListHandler
  private let locks: LockHandler
  private let directories: DirectoryHandler
  private let crossOrigin: CrossOrigin
  private let readiness: Readiness
  private let metrics: KeyValueMetrics
  private let journal: Journal

  init(
    configuration: KeyValueConfiguration, store: any ObjectStore, tokens: TokenFile?,
    readiness: Readiness, clock: WallClock, metrics: KeyValueMetrics, logger: Logger
  ) {
    let access = AccessControl(
      tokens: tokens, trustedField: configuration.trustedField,
      anonymousReadPrefix: configuration.anonymousReadPrefix)
    let listing = KeyListing(store: store)
    listings = ListHandler(listing: listing, access: access)
    locks = LockHandler(locks: StateLocks(store: store), access: access)
    directories = DirectoryHandler(store: store, access: access, listing: listing)
    reads = ReadHandler(
      store: store, access: access, clock: clock,
      directoryIndex: configuration.servesDirectoryIndex ? directories : nil)
    writes = WriteHandler(
      store: store, access: access, clock: clock,
      maximumValueBytes: configuration.maximumValueBytes, lockHandler: locks)
    crossOrigin = configuration.crossOrigin
    journal = Journal(logger: logger, isComplete: configuration.isEveryRequestLogged)
    self.readiness = readiness
    self.metrics = metrics
  }

  /// Answers one request, all faults included.
  ///
  /// - Returns: the status of the answer.
  /// - Throws: if the answer broke off, so that the connection has to end.
  func respond(to exchange: HTTPExchange) async throws -> HTTPResponseStatus? {
    var visit = Visit(exchange, crossOrigin: crossOrigin)
    let start = metrics.begin()
    defer {
      journal.note(visit, since: start)
      metrics.end(visit, since: start)
    }
    do {
      try await route(&visit)
      return visit.status
    } catch {
      visit.fault = error
      throw error
    }
  }

  private func route(_ visit: inout Visit) async throws {
    do throws(Refusal) {
      visit.fields = try RequestFields(visit.exchange.request.headers)
      visit.target = try RequestTarget(parsing: visit.exchange.request.uri)
    } catch {
      return try await visit.send(error)
    }
    do {
      switch (visit.target, visit.exchange.request.method) {
      case (_, .OPTIONS): try await options(&visit)
      case (.key(let key), .GET): try await reads.get(key, &visit)
      case (.key(let key), .HEAD): try await reads.head(key, &visit)
      case (.key(let key), .PUT), (.key(let key), .POST): try await writes.put(key, &visit)
      case (.key(let key), .DELETE): try await writes.delete(key, &visit)
      case (.root(let query?), .GET), (.root(let query?), .HEAD):
        try await listings.list(query, &visit)
      case (.key(let key), .LOCK), (.key(let key), .UNLOCK):
        try await locks.respond(key, &visit)
      case (.key(let key), .PROPFIND): try await directories.findProperties(key, &visit)
      case (.root, .PROPFIND): try await directories.findProperties(nil, &visit)
      case (.key(let key), .MKCOL): try await directories.makeCollection(key.text, &visit)
      case (.root, .MKCOL): try await directories.makeCollection("", &visit)
      case (.root(nil), .GET), (.root(nil), .HEAD):
        guard reads.directoryIndex != nil else { throw Refusal.badRequest("missing key") }
        try await directories.index("", &visit)
      case (.root, .PUT), (.root, .POST), (.root, .DELETE), (.root, .LOCK), (.root, .UNLOCK):
        throw Refusal.badRequest("missing key")
      case (.health, .GET), (.health, .HEAD): try await visit.send(text: "OK")
      case (.readiness, .GET), (.readiness, .HEAD): try await ready(&visit)
      case (.health, _), (.readiness, _): throw Refusal.methodNotAllowed(Self.readMethods)
      default: throw Refusal.methodNotAllowed(Self.keyMethods)
      }
    } catch let refusal as Refusal {
      try await visit.send(refusal)
    } catch let error as ObjectStoreError {
      try await handle(error, &visit)
    } catch let fault as HTTPFault {
      try await handle(fault, &visit)
    }
  }

  private func options(_ visit: inout Visit) async throws {
    var head = visit.makeHead(.noContent)
    switch visit.target {
    case .key, .root, .server: head.add("allow", Self.keyMethods)
    case .health, .readiness: head.add("allow", Self.readMethods)
    }
    crossOrigin.addPreflight(to: &head, origin: visit.fields.origin)
    try await visit.exchange.answer(head)
  }

  private func ready(_ visit: inout Visit) async throws {
    switch await readiness.health() {
    case .healthy: try await visit.send(text: "OK")
    case .unhealthy(let reason): throw Refusal(.serviceUnavailable, reason)
    }
  }

  /// The store did not do it. After the head of an answer there is nothing left but to break off:
  /// no client takes a part for the whole.
  private func handle(_ error: ObjectStoreError, _ visit: inout Visit) async throws {
    if case .sourceFailed = error.kind, let fault = error.cause as? HTTPFault {
      return try await handle(fault, &visit)
    }
    metrics.count(error.kind)
    journal.note(error, visit)
    guard visit.exchange.takeBack() else { throw error }
    visit.bytesSent = 0
    try await visit.send(Refusal(error, maximumValueBytes: writes.maximumValueBytes))
  }

  /// The request did not come to its end, or the answer did not get through.
  private func handle(_ fault: HTTPFault, _ visit: inout Visit) async throws {
    guard visit.exchange.takeBack() else { throw fault }
    let refusal: Refusal =
      switch fault {
      case .closed, .wrongLength: throw fault
      case .brokenOff, .malformed: .badRequest("the body is not whole: nothing was stored")
      case .timedOut: Refusal(.requestTimeout, "the body did not come: nothing was stored")
      }
    try await visit.send(refusal)
  }
}
