import Core
import CoreMetrics
import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import ServiceKit
import WebSocket

/// What clients ask for over HTTP: which browser there is, where to connect to it, and pages.
///
/// The paths are those of Chromium (https://chromedevtools.github.io/devtools-protocol/#endpoints).
struct ChromiumService: Sendable {
  let sessions: Sessions
  let pool: BrowserPool
  let description: ProtocolDescription
  let addresses = SessionAddresses()
  let tokens: ReloadingFile<TokenList>?
  let rules: CommandPolicy
  let trustsForwarded: Bool
  /// Whether requests without a session name are assigned to a session by client IP address.
  let hasSessionPerIP: Bool
  /// Where this server listens, for requests without a host.
  let authority: String
  let metrics: SessionMetrics
  let logger: Logger

  /// The sender of a request.
  private struct Caller {
    let owner: SessionOwner
    /// The session that its session name or IP address selects, if any.
    var sessionID: String?
  }

  func answer(_ exchange: HTTPExchange) async throws {
    let target = RequestTarget(exchange.request.uri)
    do throws(Refusal) {
      let address = PublicAddress(
        exchange.request.headers, isForwarded: trustsForwarded, fallback: authority)
      let caller = try identify(
        exchange.request.headers, target,
        ip: address.forwardedClient ?? exchange.channel.remoteAddress?.ipAddress)
      if WebSocketOffer.isAsked(exchange.request.headers) {
        try await connect(exchange, target, caller)
      } else {
        let content = try await content(exchange.request, target, caller, address)
        try await send(content, exchange)
      }
    } catch {
      metrics.count(error)
      logger.debug(
        "request refused", metadata: ["status": "\(error.status.code)", "path": "\(target.path)"])
      try await exchange.answer(error.head, ByteBuffer(string: error.reason + "\n"))
    }
  }

  private func identify(
    _ headers: HTTPHeaders, _ target: RequestTarget, ip: String?
  ) throws(Refusal) -> Caller {
    var caller = Caller(owner: SessionOwner(token: try admit(headers, target)))
    if let name = target.sessionName {
      // The name is all that separates clients with the same token, so it must be hard to guess.
      guard (16...128).contains(name.utf8.count) else {
        throw Refusal(.badRequest, "session must have 16 to 128 characters, such as a random UUID")
      }
      caller.sessionID = addresses.browser(named: "name \(name)", owner: caller.owner)
    } else if hasSessionPerIP, let ip {
      caller.sessionID = addresses.browser(named: "ip \(ip)", owner: caller.owner)
    }
    return caller
  }

  /// - Returns: The request's token, or nil on a server without tokens.
  /// - Throws: unless there are no tokens, or the request shows one of them.
  private func admit(_ headers: HTTPHeaders, _ target: RequestTarget) throws(Refusal) -> String? {
    guard let tokens else {
      // Whoever can connect may do everything, but not the pages that they look at: browsers let
      // every page connect to every WebSocket.
      guard !headers.contains(name: "origin") else {
        throw Refusal(.forbidden, "pages of other browsers are let in with a token only")
      }
      return nil
    }
    var token = target.token
    if let field = headers.first(name: "authorization") {
      let halves = field.split(separator: " ", maxSplits: 1)
      if halves.count == 2, halves[0].lowercased() == "bearer" { token = String(halves[1]) }
    }
    guard let token else {
      throw Refusal(.unauthorized, "a token is needed: Authorization: Bearer …, or ?token=…")
    }
    guard tokens.value.contains(token) || (tokens.refresh() && tokens.value.contains(token)) else {
      throw Refusal(.unauthorized, "the token is not known")
    }
    return token
  }

  private func send(_ content: Content, _ exchange: HTTPExchange) async throws(Refusal) {
    var head = HTTPAnswerHead(.ok)
    head.add("content-type", content.type)
    head.add("cache-control", "no-cache")
    do {
      try await exchange.answer(head, ByteBuffer(bytes: content.bytes))
    } catch {
      throw Refusal(.internalServerError, "\(error)")
    }
  }

  // MARK: Discovery

  private struct Content {
    var type = "application/json; charset=UTF-8"
    let bytes: [UInt8]
  }

  private func content(
    _ request: HTTPRequestHead, _ target: RequestTarget, _ caller: Caller, _ address: PublicAddress
  ) async throws(Refusal) -> Content {
    let listing = DiscoveryListing(
      address: address, token: target.token, sessionName: target.sessionName)
    switch target.parts.first == "json" ? target.parts.dropFirst().first ?? "list" : nil {
    case "version" where target.parts.count == 2:
      try request.allow(.GET, .HEAD)
      let id = caller.sessionID ?? addresses.new(.browser)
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
      throw Refusal(
        .notFound, "there is nothing here: /json/version tells where to connect to a browser")
    }
  }

  private func version() async throws(Refusal) -> BrowserVersion {
    if let version = pool.version { return version }
    do {
      return try await withDeadline(.now + .seconds(30)) { [pool] in
        try await pool.withAny { try await $0.version() }
      }
    } catch {
      throw Refusal(.serviceUnavailable, "there is no browser: \(error)")
    }
  }

  private func protocolDescription() async throws(Refusal) -> [UInt8] {
    do {
      return try await withDeadline(.now + .seconds(30)) { [description] in
        try await description.bytes()
      }
    } catch {
      throw Refusal(.serviceUnavailable, "the browser does not tell its protocol: \(error)")
    }
  }

  // MARK: Pages

  /// Returns the pages of the caller's session, or one page that starts a session when it is used.
  private func pages(of caller: Caller) async throws(Refusal) -> [DiscoveryListing.Page] {
    guard let id = caller.sessionID, let session = sessions.session(id, owner: caller.owner) else {
      return [DiscoveryListing.Page(id: addresses.new(.page))]
    }
    do {
      return try await session.lodging.pages().map {
        DiscoveryListing.Page(id: $0.id, title: $0.title, url: $0.url)
      }
    } catch {
      throw Refusal(.serviceUnavailable, "the browser did not list its pages: \(error)")
    }
  }

  private func newPage(
    _ target: RequestTarget, _ caller: Caller
  ) async throws(Refusal) -> DiscoveryListing.Page {
    let url = target.pageURL ?? "about:blank"
    if let scheme = CommandURL.schemeThatIsRefused(of: url) {
      throw Refusal(.badRequest, "this server opens no \(scheme): addresses")
    }
    let session = try await findOrBegin(caller.sessionID ?? addresses.new(.browser), caller)
    do {
      let id = try await session.lodging.newPage(url)
      return DiscoveryListing.Page(id: id, url: url)
    } catch {
      if caller.sessionID == nil { session.end(.left) }
      throw Refusal(.serviceUnavailable, "the browser opened no page: \(error)")
    }
  }

  private func withPage(
    _ id: String, _ caller: Caller, _ body: (BrowserControl, String) async throws -> Void
  ) async throws(Refusal) {
    let session = try await self.session(ofPage: id, caller)
    do {
      guard let control = session.lodging.browser.control else {
        throw BrowserFailure("it has ended")
      }
      try await body(control, id)
    } catch {
      throw Refusal(.serviceUnavailable, "the browser did not do it: \(error)")
    }
  }

  private func session(ofPage id: String, _ caller: Caller) async throws(Refusal) -> Session {
    guard let session = await sessions.session(ofPage: id, owner: caller.owner) else {
      throw Refusal(.notFound, "No such target id: \(id.prefix(64))")
    }
    return session
  }

  private func findOrBegin(_ id: String, _ caller: Caller) async throws(Refusal) -> Session {
    do throws(SessionRefusal) {
      return try await sessions.findOrBegin(id: id, owner: caller.owner)
    } catch {
      throw Refusal(error)
    }
  }

  // MARK: WebSocket connections

  /// Where a WebSocket leads.
  private struct Destination {
    let session: Session
    /// The connection's number, reserved in the session.
    let number: Int
    /// Of the browser's own server.
    let path: String
    let isBrowsers: Bool
  }

  /// Gives the client a session, or brings it to one that it knows.
  private func connect(
    _ exchange: HTTPExchange, _ target: RequestTarget, _ caller: Caller
  ) async throws(Refusal) {
    let key = try Self.key(of: exchange.request)
    let destination = try await destination(target, caller)
    let session = destination.session
    let eventLoop = exchange.channel.eventLoop
    do {
      // No Origin header is sent, because the browser would reject it.
      let channel = try await WebSocketChannel.open(
        to: session.lodging.details.address.url(path: destination.path), on: eventLoop)
      try join(exchange, channel, destination, key)
    } catch {
      session.detach(destination.number)
      if let refusal = error as? Refusal { throw refusal }
      if error is HTTPFault { throw Refusal(.cancelled) }
      // The message alone: the description would reveal the browser's internal address.
      let reason = (error as? WebSocketError)?.message ?? "\(error)"
      throw Refusal(.serviceUnavailable, "the browser cannot be reached: \(reason)")
    }
  }

  /// On the event loop of both.
  private func join(
    _ exchange: HTTPExchange, _ browser: WebSocketChannel, _ destination: Destination, _ key: String
  ) throws {
    let session = destination.session
    let relay = Relay(
      session: session, isBrowsers: destination.isBrowsers,
      rules: rules.rules(for: session.lodging, isBrowsers: destination.isBrowsers),
      eventLoop: exchange.channel.eventLoop,
      onRefusal: { [metrics] in metrics.refusedCommands.increment() })
    let eventLoop = exchange.channel.eventLoop
    let bound = NIOLoopBound(relay, eventLoop: eventLoop)
    let number = destination.number
    let isAttached = session.attach(number) { code, reason in
      eventLoop.execute { bound.value.close(code, reason) }
    }
    guard isAttached else {
      browser.close()
      throw Refusal(.serviceUnavailable, "the session is over")
    }
    let handlers = relay.handlers()
    do {
      try browser.hand(to: handlers.browser)
      var head = HTTPAnswerHead(.switchingProtocols)
      head.add("upgrade", "websocket")
      head.add("sec-websocket-accept", WebSocketKey.accept(key))
      try exchange.upgrade(head, to: [handlers.client])
    } catch {
      relay.abandon()
      browser.close()
      throw error
    }
    relay.start { session.detach(number) }
  }

  private func destination(
    _ target: RequestTarget, _ caller: Caller
  ) async throws(Refusal) -> Destination {
    let parts = target.parts
    if parts.isEmpty || (parts.count <= 3 && parts.starts(with: ["devtools", "browser"])) {
      let id = parts.count == 3 ? parts[2] : ""
      return try await toBrowser(id, caller)
    }
    guard parts.count == 3, parts.starts(with: ["devtools", "page"]) else {
      throw Refusal(
        .notFound,
        "there is no WebSocket here: connect to /, /devtools/browser/ID or "
          + "/devtools/page/ID")
    }
    return try await toPage(parts[2], caller)
  }

  private func toBrowser(_ id: String, _ caller: Caller) async throws(Refusal) -> Destination {
    // Ids that clients make up are nobody's: sessions are not shared by accident.
    let isOurs = addresses.kind(of: id) == .browser
    let (session, number) = try await reserve(
      isOurs ? id : caller.sessionID ?? addresses.new(.browser), caller)
    return Destination(
      session: session, number: number, path: session.lodging.details.address.path,
      isBrowsers: true)
  }

  private func toPage(_ id: String, _ caller: Caller) async throws(Refusal) -> Destination {
    guard addresses.kind(of: id) == .page else {
      let session = try await self.session(ofPage: id, caller)
      guard let number = session.reserve() else { throw Refusal(.notFound, "the session is over") }
      return Destination(
        session: session, number: number, path: DevToolsAddress.path(ofPage: id), isBrowsers: false)
    }
    let (session, number) = try await reserve(caller.sessionID ?? id, caller)
    do {
      let page = try await session.lodging.firstPage()
      return Destination(
        session: session, number: number, path: DevToolsAddress.path(ofPage: page),
        isBrowsers: false)
    } catch {
      session.detach(number)
      throw Refusal(.serviceUnavailable, "the browser has no page: \(error)")
    }
  }

  /// Reserves a connection in the session with this ID, starting the session if necessary.
  private func reserve(_ id: String, _ caller: Caller) async throws(Refusal) -> (Session, Int) {
    // If the session ends just after it was found, the second attempt starts its successor.
    for _ in 0..<2 {
      let session = try await findOrBegin(id, caller)
      if let number = session.reserve() { return (session, number) }
    }
    throw Refusal(.serviceUnavailable, "the session is over")
  }

  /// What the client wants to hear back (RFC 6455, section 4.2.1).
  private static func key(of request: HTTPRequestHead) throws(Refusal) -> String {
    do throws(WebSocketOffer.Fault) {
      return try WebSocketOffer(request).key
    } catch {
      throw Refusal(error.status == 426 ? .upgradeRequired : .badRequest, error.description)
    }
  }
}

extension HTTPRequestHead {
  fileprivate func allow(_ methods: HTTPMethod...) throws(Refusal) {
    guard !methods.contains(method) else { return }
    throw Refusal(
      .methodNotAllowed, "only \(methods.map(\.rawValue).joined(separator: ", "))",
      allowed: methods)
  }
}
