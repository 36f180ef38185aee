import Core
import CoreMetrics
import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import ServiceKit
import WebSocket

/// Handles client requests: the `/json` discovery endpoints and WebSocket upgrades.
///
/// A session is one client's use of a browser, and may span several connections. The paths are
/// Chromium's (https://chromedevtools.github.io/devtools-protocol/#endpoints).
struct ChromiumService: Sendable {
  let sessions: SessionManager
  let pool: BrowserPool
  let description: ProtocolDescription
  let idSigner = SessionIDSigner()
  let tokens: ReloadingFile<TokenList>?
  let rules: CommandPolicy
  let trustsForwarded: Bool
  /// The listen address, used when a request has no valid `Host` header.
  let authority: String
  let metrics: SessionMetrics
  let logger: Logger

  /// The sender of a request.
  private struct Caller {
    let owner: SessionOwner
    /// The session selected by the `session` query parameter, if any.
    var sessionID: String?
  }

  func respond(_ exchange: HTTPExchange) async throws {
    let target = RequestTarget(exchange.request.uri)
    do throws(RequestError) {
      let caller = try identify(exchange.request.headers, target)
      if WebSocketUpgradeRequest.isRequested(exchange.request.headers) {
        try await connect(exchange, target, caller)
      } else {
        let content = try await content(exchange.request, target, caller)
        try await send(content, exchange)
      }
    } catch {
      metrics.count(error)
      logger.debug(
        "Request rejected", metadata: ["status": "\(error.status.code)", "path": "\(target.path)"])
      try await exchange.respond(error.head, ByteBuffer(string: error.reason + "\n"))
    }
  }

  private func identify(
    _ headers: HTTPHeaders, _ target: RequestTarget
  ) throws(RequestError) -> Caller {
    var caller = Caller(owner: SessionOwner(token: try authenticate(headers, target)))
    if let name = target.sessionName {
      // The name is all that separates clients with the same token, so it must be hard to guess.
      guard (16...128).contains(name.utf8.count) else {
        throw RequestError(
          .badRequest, "session must have 16 to 128 characters, such as a random UUID")
      }
      caller.sessionID = idSigner.browser(named: name, owner: caller.owner)
    }
    return caller
  }

  /// Returns the request's token, or nil on a server without tokens. Throws if access is denied.
  private func authenticate(_ headers: HTTPHeaders, _ target: RequestTarget) throws(RequestError)
    -> String?
  {
    guard let tokens else {
      // Prevents cross-site WebSocket hijacking: any web page may open a WebSocket to any host.
      guard !headers.contains(name: "origin") else {
        throw RequestError(.forbidden, "requests with an Origin header require a token")
      }
      return nil
    }
    var token = target.token
    if let authorization = headers.first(name: "authorization") {
      let halves = authorization.split(separator: " ", maxSplits: 1)
      if halves.count == 2, halves[0].lowercased() == "bearer" { token = String(halves[1]) }
    }
    guard let token else {
      throw RequestError(.unauthorized, "a token is required: Authorization: Bearer …, or ?token=…")
    }
    guard tokens.find({ $0.contains(token) ? token : nil }) != nil else {
      throw RequestError(.unauthorized, "the token is not valid")
    }
    return token
  }

  private func send(_ content: Content, _ exchange: HTTPExchange) async throws(RequestError) {
    var head = HTTPServerResponseHead(.ok)
    head.add("content-type", content.type)
    head.add("cache-control", "no-cache")
    do {
      try await exchange.respond(head, ByteBuffer(bytes: content.bytes))
    } catch {
      throw RequestError(.internalServerError, "\(error)")
    }
  }

  // MARK: Discovery

  private struct Content {
    var type = "application/json; charset=UTF-8"
    let bytes: [UInt8]
  }

  private func content(
    _ request: HTTPRequestHead, _ target: RequestTarget, _ caller: Caller
  ) async throws(RequestError) -> Content {
    let address = PublicAddress(
      request.headers, trustsForwarded: trustsForwarded, fallback: authority)
    let listing = DiscoveryListing(
      address: address, token: target.token, sessionName: target.sessionName)
    switch target.parts.first == "json" ? target.parts.dropFirst().first ?? "list" : nil {
    case "version" where target.parts.count == 2:
      try request.allow(.GET, .HEAD)
      let id = caller.sessionID ?? idSigner.new(.browser)
      return Content(bytes: listing.version(try await version(), browser: id))
    case "list" where target.parts.count <= 2:
      try request.allow(.GET, .HEAD)
      let pages = try await self.pages(of: caller)
      return Content(bytes: listing.pages(pages, revision: try await version().revision))
    case "protocol" where target.parts.count == 2:
      try request.allow(.GET, .HEAD)
      return Content(bytes: try await protocolDescription())
    case "new" where target.parts.count == 2:
      try request.allow(.PUT)
      let page = try await newPage(target, caller)
      return Content(bytes: listing.page(page, revision: try await version().revision))
    case "activate" where target.parts.count == 3:
      try request.allow(.GET, .HEAD)
      try await withPage(target.parts[2], caller) { try await $0.activate($1) }
      return Content(type: "text/html; charset=UTF-8", bytes: Array("Target activated".utf8))
    case "close" where target.parts.count == 3:
      try request.allow(.GET, .HEAD)
      try await withPage(target.parts[2], caller) { try await $0.close($1) }
      return Content(type: "text/html; charset=UTF-8", bytes: Array("Target is closing".utf8))
    default:
      throw RequestError(
        .notFound, "not found: /json/version returns the browser's WebSocket URL")
    }
  }

  private func version() async throws(RequestError) -> BrowserVersion {
    if let version = pool.version { return version }
    do {
      return try await withDeadline(.now + .seconds(30)) { [pool] in
        try await pool.withAnyBrowser { try await $0.version() }
      }
    } catch {
      throw RequestError(.serviceUnavailable, "no browser is available: \(error)")
    }
  }

  private func protocolDescription() async throws(RequestError) -> [UInt8] {
    do {
      return try await withDeadline(.now + .seconds(30)) { [description] in
        try await description.bytes()
      }
    } catch {
      throw RequestError(.serviceUnavailable, "cannot fetch the protocol description: \(error)")
    }
  }

  // MARK: Pages

  /// Returns the pages of the caller's session, or one page that starts a session when it is used.
  private func pages(of caller: Caller) async throws(RequestError) -> [DiscoveryListing.Page] {
    guard let id = caller.sessionID, let session = sessions.session(id, owner: caller.owner) else {
      return [DiscoveryListing.Page(id: idSigner.new(.page))]
    }
    do {
      return try await session.allocation.pages().map {
        DiscoveryListing.Page(id: $0.id, title: $0.title, url: $0.url)
      }
    } catch {
      throw RequestError(.serviceUnavailable, "cannot list pages: \(error)")
    }
  }

  private func newPage(
    _ target: RequestTarget, _ caller: Caller
  ) async throws(RequestError) -> DiscoveryListing.Page {
    let url = target.pageURL ?? "about:blank"
    if let scheme = CommandURL.blockedScheme(of: url) {
      throw RequestError(.badRequest, "\(scheme): URLs are not allowed")
    }
    let session = try await findOrStart(caller.sessionID ?? idSigner.new(.browser), caller)
    do {
      let id = try await session.allocation.control().newPage(url)
      return DiscoveryListing.Page(id: id, url: url)
    } catch {
      if caller.sessionID == nil { session.end(.left) }
      throw RequestError(.serviceUnavailable, "cannot open a page: \(error)")
    }
  }

  private func withPage(
    _ id: String, _ caller: Caller, _ body: (BrowserControl, String) async throws -> Void
  ) async throws(RequestError) {
    let session = try await self.session(ofPage: id, caller)
    do {
      try await body(session.allocation.control(), id)
    } catch {
      throw RequestError(.serviceUnavailable, "the browser command failed: \(error)")
    }
  }

  private func session(ofPage id: String, _ caller: Caller) async throws(RequestError) -> Session {
    guard let session = await sessions.session(ofPage: id, owner: caller.owner) else {
      throw RequestError(.notFound, "No such target id: \(id.prefix(64))")
    }
    return session
  }

  private func findOrStart(_ id: String, _ caller: Caller) async throws(RequestError) -> Session {
    do throws(SessionError) {
      return try await sessions.findOrStart(id: id, owner: caller.owner)
    } catch {
      throw RequestError(error)
    }
  }

  // MARK: WebSocket connections

  /// The session and browser endpoint that a WebSocket connects to.
  private struct Destination {
    let session: Session
    /// The connection's reservation in the session.
    let connectionID: Int
    /// The path on the browser's DevTools server.
    let path: String
    let isBrowserTarget: Bool
  }

  /// Upgrades the request and relays it to a new or existing session.
  private func connect(
    _ exchange: HTTPExchange, _ target: RequestTarget, _ caller: Caller
  ) async throws(RequestError) {
    let key = try Self.key(of: exchange.request)
    let destination = try await destination(target, caller)
    let session = destination.session
    let eventLoop = exchange.channel.eventLoop
    do {
      // No Origin header is sent, because the browser would reject it.
      let channel = try await WebSocketChannel.open(
        to: session.allocation.details.address.url(path: destination.path), on: eventLoop)
      try startRelay(exchange, channel, destination, key)
    } catch {
      session.detach(destination.connectionID)
      if let rejection = error as? RequestError { throw rejection }
      if error is HTTPServerError { throw RequestError(.cancelled) }
      // The message alone: the description would reveal the browser's internal address.
      let reason = (error as? WebSocketError)?.message ?? "\(error)"
      throw RequestError(.serviceUnavailable, "the browser cannot be reached: \(reason)")
    }
  }

  /// Starts the relay. Must be called on the event loop of both channels.
  private func startRelay(
    _ exchange: HTTPExchange, _ browser: WebSocketChannel, _ destination: Destination, _ key: String
  ) throws {
    let session = destination.session
    let relay = Relay(
      session: session, isBrowserTarget: destination.isBrowserTarget,
      rules: rules.rules(for: session.allocation),
      onRejectedCommand: { [metrics] in metrics.refusedCommands.increment() })
    let eventLoop = exchange.channel.eventLoop
    let bound = NIOLoopBound(relay, eventLoop: eventLoop)
    let connectionID = destination.connectionID
    let isAttached = session.attach(connectionID) { code, reason in
      eventLoop.execute { bound.value.close(code, reason) }
    }
    guard isAttached else {
      browser.close()
      throw RequestError(.serviceUnavailable, "the session has ended")
    }
    let handlers = relay.handlers()
    do {
      try browser.handOver(to: handlers.browser)
      var head = HTTPServerResponseHead(.switchingProtocols)
      head.add("upgrade", "websocket")
      head.add("sec-websocket-accept", WebSocketKey.accept(key))
      try exchange.upgrade(head, to: [handlers.client])
    } catch {
      relay.abandon()
      browser.close()
      throw error
    }
    relay.start { session.detach(connectionID) }
  }

  private func destination(
    _ target: RequestTarget, _ caller: Caller
  ) async throws(RequestError) -> Destination {
    let parts = target.parts
    if parts.isEmpty || (parts.count <= 3 && parts.starts(with: ["devtools", "browser"])) {
      let id = parts.count == 3 ? parts[2] : ""
      return try await toBrowser(id, caller)
    }
    guard parts.count == 3, parts.starts(with: ["devtools", "page"]) else {
      throw RequestError(
        .notFound,
        "unknown WebSocket path: connect to /, /devtools/browser/ID or "
          + "/devtools/page/ID")
    }
    return try await toPage(parts[2], caller)
  }

  private func toBrowser(_ id: String, _ caller: Caller) async throws(RequestError) -> Destination {
    // An ID that the client invented is ignored, so that sessions are not shared by accident.
    let isOurs = idSigner.kind(of: id) == .browser
    let (session, connectionID) = try await reserve(
      isOurs ? id : caller.sessionID ?? idSigner.new(.browser), caller)
    return Destination(
      session: session, connectionID: connectionID, path: session.allocation.details.address.path,
      isBrowserTarget: true)
  }

  private func toPage(_ id: String, _ caller: Caller) async throws(RequestError) -> Destination {
    guard idSigner.kind(of: id) == .page else {
      let session = try await self.session(ofPage: id, caller)
      guard let connectionID = session.reserve() else {
        throw RequestError(.notFound, "the session has ended")
      }
      return Destination(
        session: session, connectionID: connectionID, path: DevToolsAddress.path(ofPage: id),
        isBrowserTarget: false)
    }
    let (session, connectionID) = try await reserve(caller.sessionID ?? id, caller)
    do {
      let page = try await session.allocation.firstPage()
      return Destination(
        session: session, connectionID: connectionID, path: DevToolsAddress.path(ofPage: page),
        isBrowserTarget: false)
    } catch {
      session.detach(connectionID)
      throw RequestError(.serviceUnavailable, "the browser has no page: \(error)")
    }
  }

  /// Reserves a connection in the session with this ID, starting the session if necessary.
  private func reserve(_ id: String, _ caller: Caller) async throws(RequestError) -> (Session, Int)
  {
    // If the session ends just after it was found, the second attempt starts its successor.
    for _ in 0..<2 {
      let session = try await findOrStart(id, caller)
      if let connectionID = session.reserve() { return (session, connectionID) }
    }
    throw RequestError(.serviceUnavailable, "the session has ended")
  }

  /// Validates the upgrade request and returns its `Sec-WebSocket-Key` (RFC 6455, section 4.2.1).
  private static func key(of request: HTTPRequestHead) throws(RequestError) -> String {
    do throws(WebSocketUpgradeRequest.ValidationError) {
      return try WebSocketUpgradeRequest(request).key
    } catch {
      throw RequestError(error.status == 426 ? .upgradeRequired : .badRequest, error.description)
    }
  }
}

extension HTTPRequestHead {
  fileprivate func allow(_ methods: HTTPMethod...) throws(RequestError) {
    guard !methods.contains(method) else { return }
    throw RequestError(
      .methodNotAllowed, "allowed methods: \(methods.map(\.rawValue).joined(separator: ", "))",
      allowed: methods)
  }
}
