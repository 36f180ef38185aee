import Coordination
import JSON
import NIOHTTP1
import ServiceKit

extension HookView {
  private var listPath: String {
    switch subject {
    case .locks: "/api/v1/locks"
    case .semaphores: "/api/v1/semaphores"
    }
  }

  /// Adds the page and its JSON. Whatever is not allowed says what is.
  func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess) {
    if access == .off { return }
    routes.add("/") { request in
      if let refusal = access.refusal(of: request) { return .text(refusal, status: .forbidden) }
      do throws(ViewQuery.Fault) {
        return await answer(try ViewQuery(parsing: request.query))
      } catch {
        return .text(error.message, status: .badRequest)
      }
    }
    routes.add(listPath) { request in
      if let refusal = access.refusal(of: request) { return Self.fault(refusal, .forbidden) }
      do throws(ViewQuery.Fault) {
        return await list(try ViewQuery(parsing: request.query))
      } catch {
        return Self.fault(error.message, .badRequest)
      }
    }
    let path = listPath
    routes.add(prefix: "/api/") { _ in Self.fault("only \(path) is served here", .notFound) }
  }

  private func answer(_ query: ViewQuery) async -> MonitorResponse {
    let page = page(of: await sight.current(), query)
    return MonitorResponse(
      status: page.contents == nil ? .serviceUnavailable : .ok,
      contentType: "text/html; charset=utf-8", body: page.html(),
      headers: [
        "Content-Security-Policy": OperatorPage.contentSecurityPolicy, "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
      ])
  }

  /// What `status --output json` prints. Programs act on what they read, so they get no old data.
  private func list(_ query: ViewQuery) async -> MonitorResponse {
    let sight = await sight.current()
    if let fault = sight.fault(at: time.now) { return Self.fault(fault, .serviceUnavailable) }
    let matching = reports(of: sight, query)
    let text = Report.json(Array(matching.prefix(query.limit)), now: WallClock.now.seconds)
    var response = MonitorResponse.json(Array(text.utf8))
    response.headers.add(name: "Cache-Control", value: "no-store")
    response.headers.add(name: "X-Total-Count", value: String(matching.count))
    return response
  }

  private static func fault(_ message: String, _ status: HTTPResponseStatus) -> MonitorResponse {
    var writer = JSONWriter()
    writer.object { $0.field("error", message) }
    return .json(writer.bytes, status: status)
  }
}
