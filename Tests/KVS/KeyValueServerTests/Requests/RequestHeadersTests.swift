import NIOHTTP1
import ObjectStore
import Testing

@testable import KeyValueServer

@Suite struct RequestHeadersTests {
  private func parse(_ headers: HTTPHeaders) throws -> RequestHeaders {
    try RequestHeaders(headers)
  }

  @Test func headerNamesAreCaseInsensitive() throws {
    let headers = try parse([
      "host": "x", "IF-NONE-MATCH": "*", "Content-Type": "text/css", "X-KVS-TTL": "5",
      "x-kvs-ttm": "7",
    ])
    #expect(headers.ifNoneMatch == "*")
    #expect(headers.contentType == "text/css")
    #expect(headers.timeToLive == "5")
  }

  @Test func repeatedListHeadersAreCombined() throws {
    let headers = try parse(HTTPHeaders([("if-match", #""a""#), ("If-Match", #""b""#)]))
    #expect(headers.ifMatch == #""a", "b""#)
  }

  @Test func duplicateSingletonHeadersAreRejected() {
    for name in ["content-type", "authorization", "x-kvs-ttl", "if-range"] {
      #expect(throws: ErrorResponse.self) { try parse(HTTPHeaders([(name, "a"), (name, "b")])) }
    }
  }

  @Test func timesToLiveAreBounded() throws {
    #expect(try parse([:]).expires(now: 100) == nil)
    #expect(try parse(["x-kvs-ttl": "1"]).expires(now: 100) == 101)
    #expect(try parse(["x-kvs-ttl": "315360000"]).expires(now: 100) == 315_360_100)
    for text in ["0", "-1", "+1", "1.5", "", "a", "315360001", "99999999999999999999", "1s"] {
      #expect(throws: ErrorResponse.self, "\(text)") {
        try parse(["x-kvs-ttl": text]).expires(now: 100)
      }
    }
  }

  @Test(arguments: [
    nil, "Application/X-WWW-Form-URLEncoded",
    "application/x-www-form-urlencoded; charset=utf-8", "",
  ])
  func defaultContentTypesAreIgnored(_ type: String?) throws {
    #expect(try parse(type.map { ["content-type": $0] } ?? [:]).explicitContentType() == nil)
  }

  @Test func explicitContentTypesAreKept() throws {
    for type in ["text/plain", "Text/HTML; Charset=UTF-8", "application/vnd.api+json"] {
      #expect(try parse(["content-type": type]).explicitContentType() == type)
    }
    for type in ["text", "text/", "/plain", "text plain/x", "a/b/c", "text/\u{e9}"] {
      #expect(throws: ErrorResponse.self, "\(type)") {
        try parse(["content-type": type]).explicitContentType()
      }
    }
  }

  @Test func writesAcceptOneSupportedPrecondition() throws {
    let tag = try #require(ETag("a"))
    #expect(try parse([:]).writeCondition() == .none)
    #expect(try parse(["if-none-match": "*"]).writeCondition() == .isMissing)
    #expect(try parse(["if-match": "*"]).writeCondition() == .matches(.any))
    #expect(try parse(["if-match": #""a""#]).writeCondition() == .matches(.oneOf([tag])))
    #expect(try parse(["if-match": #"W/"a""#]).writeCondition() == .matches(.oneOf([])))
    let refused: [HTTPHeaders] = [
      ["if-none-match": #""a""#], ["if-match": "a"], ["if-match": "*", "if-none-match": "*"],
      ["if-unmodified-since": "Sun, 06 Nov 1994 08:49:37 GMT"],
    ]
    for headers in refused {
      #expect(throws: ErrorResponse.self, "\(headers)") { try parse(headers).writeCondition() }
    }
  }

  @Test func readPreconditionsAreParsed() throws {
    let request = try parse([
      "if-none-match": #"W/"a""#, "if-modified-since": "Sun, 06 Nov 1994 08:49:37 GMT",
      "if-unmodified-since": "whenever", "range": "bytes=1-",
    ]).readRequest(hasRange: true, now: 0)
    #expect(request.conditions.ifNoneMatch == .oneOf([try #require(ETag("a"))]))
    #expect(request.conditions.ifModifiedSince == 784_111_777)
    #expect(request.conditions.ifUnmodifiedSince == nil)
    #expect(request.range == .from(1))
    let head = try parse(["range": "bytes=1-"]).readRequest(hasRange: false, now: 0)
    #expect(head == ReadRequest())
    #expect(throws: ErrorResponse.self) {
      try parse(["if-match": "a"]).readRequest(hasRange: true, now: 0)
    }
  }

  @Test func errorsAreJSONIfTheClientAcceptsIt() throws {
    for accept in ["application/json", "text/html, application/json;q=0.9", "Application/JSON"] {
      #expect(try parse(["accept": accept]).acceptsJSON, "\(accept)")
    }
    for accept in ["*/*", "text/plain", "application/*", "application/jsonp"] {
      #expect(try !parse(["accept": accept]).acceptsJSON, "\(accept)")
    }
  }

  @Test func partialAndEncodedBodiesAreRejected() throws {
    try parse(["content-encoding": "Identity"]).checkContent()
    let refusals: [(HTTPHeaders, HTTPResponseStatus)] = [
      (["content-range": "bytes 5-9/10"], .badRequest),
      (["content-encoding": "gzip"], .unsupportedMediaType),
      (["content-encoding": "identity, gzip"], .unsupportedMediaType),
    ]
    for (headers, status) in refusals {
      #expect { try parse(headers).checkContent() } throws: {
        ($0 as? ErrorResponse)?.status == status
      }
    }
  }
}
