import Core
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
  /// Where this server listens, for requests without a host.
  let authority: String
  let metrics: SessionMetrics
  let logger: Logger

  func answer(_ exchange: HTTPExchange) async throws {
    let target = RequestTarget(exchange.request.uri)
    do throws(Refusal) {
      try admit(exchange.request.headers, target)
      if WebSocketOffer.isAsked(exchange.request.headers) {
        try await connect(exchange, target)
      } else {
        let content = try await content(exchange.request, target)
        try await send(content, exchange)
      }
    } catch {
      metrics.count(error)
      logger.debug(
        "request refused", metadata: ["status": "\(error.status.code)", "path": "\(target.path)"])
      try await exchange.answer(error.head, ByteBuffer(string: error.reason + "\n"))
    }
  }

  /// - Throws: unless there are no tokens, or the request shows one of them.
  private func admit(_ headers: HTTPHeaders, _ target: RequestTarget) throws(Refusal) {
    guard let tokens else {
      // Whoever can connect may do everything, but not the pages that they look at: browsers let
      // every page connect to every WebSocket.
      guard !headers.contains(name: "origin") else {
        throw Refusal(.forbidden, "pages of other browsers are let in with a token only")
      }
      return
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

  struct Content {
    var type = "application/json; charset=UTF-8"
    let bytes: [UInt8]
  }

  private func content(
    _ request: HTTPRequestHead, _ target: RequestTarget
  ) async throws(Refusal) -> Content {
    let address = PublicAddress(
      request.headers, isForwarded: trustsForwarded, fallback: authority)
    let listing = DiscoveryListing(address: address, token: target.token)
    switch target.parts.first == "json" ? target.parts.dropFirst().first ?? "list" : nil {
    case "version" where target.parts.count == 2:
      try request.allow(.GET, .HEAD)
      return Content(
        bytes: listing.version(try await version(), browser: addresses.new(.browser)))
    case "list" where target.parts.count <= 2:
      try request.allow(.GET, .HEAD)
      let page = DiscoveryListing.Page(id: addresses.new(.page))
      return Content(bytes: listing.pages([page], revision: try await version().revision))
    case "protocol" where target.parts.count == 2:
      try request.allow(.GET, .HEAD)
      return Content(bytes: try await protocolDescription())
    case "new" where target.parts.count == 2:
      try request.allow(.PUT)
      let page = try await newPage(target)
      return Content(bytes: listing.page(page, revision: try await version().revision))
    case "activate" where target.parts.count == 3:
      try request.allow(.GET, .HEAD)
      try await withPage(target.parts[2]) { try await $0.activate($1) }
      return Content(type: "text/html; charset=UTF-8", bytes: Array("Target activated".utf8))
    case "close" where target.parts.count == 3:
      try request.allow(.GET, .HEAD)
      try await withPage(target.parts[2]) { try await $0.close($1) }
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

  private func newPage(_ target: RequestTarget) async throws(Refusal) -> DiscoveryListing.Page {
    let url = target.pageURL ?? "about:blank"
    if let scheme = CommandURL.schemeThatIsRefused(of: url) {
      throw Refusal(.badRequest, "this server opens no \(scheme): addresses")
    }
    let session = try await begin(addresses.new(.browser))
    do {
      let id = try await session.lodging.newPage(url)
      return DiscoveryListing.Page(id: id, url: url)
    } catch {
      session.end(.left)
      throw Refusal(.serviceUnavailable, "the browser opened no page: \(error)")
    }
  }

  private func withPage(
    _ id: String, _ body: (BrowserControl, String) async throws -> Void
  ) async throws(Refusal) {
    guard let session = await sessions.session(ofPage: id) else {
      throw Refusal(.notFound, "No such target id: \(id.prefix(64))")
    }
    do {
      guard let control = session.lodging.browser.state.current.control else {
        throw BrowserFailure("it has ended")
      }
      try await body(control, id)
    } catch {
      throw Refusal(.serviceUnavailable, "the browser did not do it: \(error)")
    }
  }

  func begin(_ id: String) async throws(Refusal) -> Session {
    do throws(SessionRefusal) {
      return try await sessions.begin(id: id)
    } catch {
      throw Refusal(error)
    }
  }

}

/// What holds for the commands of all clients.
struct CommandPolicy: Sendable {
  var allowsAnyNetwork: Bool
  var sharedDirectory: SharedDirectory?
}

extension HTTPRequestHead {
  fileprivate func allow(_ methods: HTTPMethod...) throws(Refusal) {
    guard !methods.contains(method) else { return }
    throw Refusal(
      .methodNotAllowed, "only \(methods.map(\.rawValue).joined(separator: ", "))",
      allowed: methods)
  }
}
