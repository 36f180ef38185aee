import Core
import HTTPServer
import NIOCore
import NIOHTTP1
import Testing

/// The forms that the target of a request may have (RFC 9112, section 3.2).
@Suite struct RequestTargetTests {
  @Test func absoluteFormBecomesOriginForm() async throws {
    let expected = [
      ("GET /a?b", "GET /a?b of-the-field"),
      ("GET //a/b", "GET //a/b of-the-field"),
      ("GET /http://a/", "GET /http://a/ of-the-field"),
      ("OPTIONS *", "OPTIONS * of-the-field"),
      ("GET http://a.example/b?c=d", "GET /b?c=d a.example"),
      ("GET HTTPS://A.example:8443/b", "GET /b A.example:8443"),
      ("GET http://[::1]:80/", "GET / [::1]:80"),
      ("GET http://a.example", "GET / a.example"),
      ("GET http://a.example?b", "GET /?b a.example"),
      ("GET http://a.example//b", "GET //b a.example"),
      ("OPTIONS http://a.example", "OPTIONS * a.example"),
      ("OPTIONS http://a.example/", "OPTIONS / a.example"),
    ]
    try await TestServer.with {
      _ in
    } respond: { exchange in
      let request = exchange.request
      let host = request.headers["host"].joined(separator: ",")
      let text = "<\(request.method) \(request.uri) \(host)>"
      try await exchange.respond(HTTPServerResponseHead(.ok), ByteBuffer(string: text))
    } _: { server in
      for (line, wanted) in expected {
        let text = try await server.exchange(
          "\(line) HTTP/1.1\r\nHost: of-the-field\r\nConnection: close\r\n\r\n")
        #expect(text.hasSuffix("\r\n\r\n<\(wanted)>"), "\(line)")
      }
      #expect(server.refusals.current == [])
    }
  }

  @Test(arguments: [
    "ftp://a.example/", "http://", "http:///a", "http://:80/", "http://a@b.example/",
    "http://a.example:x/", "http://a:b:c/", "http://[::1/", "http://a.example/#b", "a.example/b",
    "http:/a", "a:80",
  ])
  func invalidTargetsAreRejected(_ target: String) async throws {
    try await TestServer.with {
      _ in
    } respond: {
      try await respondOK($0)
    } _: { server in
      let text = try await server.exchange("GET \(target) HTTP/1.1\r\nHost: x\r\n\r\n")
      #expect(text.hasPrefix("HTTP/1.1 400 "))
      #expect(server.refusals.current == [400])
    }
  }

  @Test func absoluteFormStillRequiresHost() async throws {
    try await TestServer.with {
      _ in
    } respond: {
      try await respondOK($0)
    } _: { server in
      let text = try await server.exchange("GET http://a.example/ HTTP/1.1\r\n\r\n")
      #expect(text.hasPrefix("HTTP/1.1 400 "))
    }
  }
}
