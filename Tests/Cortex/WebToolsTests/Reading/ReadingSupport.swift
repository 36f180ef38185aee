import NIOHTTP1
import Testing
import WebTools

/// A response from `https://example.test/a/b`.
func response(
  _ body: some Sequence<UInt8>, type: String = "text/html; charset=utf-8", isTruncated: Bool = false
) throws -> WebResponse {
  WebResponse(
    status: 200, headers: type.isEmpty ? [:] : ["Content-Type": type], body: Array(body),
    isTruncated: isTruncated, address: try #require(WebAddress("https://example.test/a/b")))
}

func read(
  _ page: String, type: String = "text/html; charset=utf-8", maximumBytes: Int = 100_000
) async throws -> ReadablePage {
  var options = ReadablePage.Options()
  options.maximumBytes = maximumBytes
  return try await ReadablePage(response(page.utf8, type: type), options)
}
