import NIOHTTP1
import ObjectStore
import Testing

@testable import KeyValueServer

@Suite struct RequestHeadersTests {
  private func headers(_ headers: HTTPHeaders) throws -> RequestHeaders {
    try RequestHeaders(headers)
  }

  @Test func fieldsAreFoundWhateverTheirCase() throws {
    let headers = try headers([
      "host": "x", "IF-NONE-MATCH": "*", "Content-Type": "text/css", "X-KVS-TTL": "5",
      "x-kvs-ttm": "7",
    ])
    #expect(headers.ifNoneMatch == "*")
    #expect(headers.contentType == "text/css")
    #expect(headers.timeToLive == "5")
  }

  @Test func listsInSeveralFieldsAreOne() throws {
    let headers = try headers(HTTPHeaders([("if-match", #""a""#), ("If-Match", #""b""#)]))
    #expect(headers.ifMatch == #""a", "b""#)
  }

  @Test func whatCanOnlyBeOnceIsRefusedTwice() {
    for name in ["content-type", "authorization", "x-kvs-ttl", "if-range"] {
      #expect(throws: ErrorResponse.self) { try headers(HTTPHeaders([(name, "a"), (name, "b")])) }
    }
  }

  @Test func timesToLiveAreBounded() throws {
    #expect(try headers([:]).expires(now: 100) == nil)
    #expect(try headers(["x-kvs-ttl": "1"]).expires(now: 100) == 101)
    #expect(try headers(["x-kvs-ttl": "315360000"]).expires(now: 100) == 315_360_100)
    for text in ["0", "-1", "+1", "1.5", "", "a", "315360001", "99999999999999999999", "1s"] {
      #expect(throws: ErrorResponse.self, "\(text)") {
        try headers(["x-kvs-ttl": text]).expires(now: 100)
      }
    }
  }

  @Test(arguments: [
    nil, "application/x-www-form-urlencoded", "Application/Octet-Stream",
    "application/x-www-form-urlencoded; charset=utf-8", "",
  ])
  func typesThatNobodyChoseAreNotKept(_ type: String?) throws {
    #expect(try headers(type.map { ["content-type": $0] } ?? [:]).explicitContentType() == nil)
  }

  @Test func chosenTypesAreKeptAsTheyAre() throws {
    for type in ["text/plain", "Text/HTML; Charset=UTF-8", "application/vnd.api+json"] {
      #expect(try headers(["content-type": type]).explicitContentType() == type)
    }
    for type in ["text", "text/", "/plain", "text plain/x", "a/b/c", "text/\u{e9}"] {
      #expect(throws: ErrorResponse.self, "\(type)") {
        try headers(["content-type": type]).explicitContentType()
      }
    }
  }

  @Test func changesHaveOneConditionThatStoresCanCheck() throws {
    let tag = try #require(ETag("a"))
    #expect(try headers([:]).writeCondition() == .none)
    #expect(try headers(["if-none-match": "*"]).writeCondition() == .isMissing)
    #expect(try headers(["if-match": "*"]).writeCondition() == .matches(.any))
    #expect(try headers(["if-match": #""a""#]).writeCondition() == .matches(.oneOf([tag])))
    #expect(try headers(["if-match": #"W/"a""#]).writeCondition() == .matches(.oneOf([])))
    let refused: [HTTPHeaders] = [
      ["if-none-match": #""a""#], ["if-match": "a"], ["if-match": "*", "if-none-match": "*"],
      ["if-unmodified-since": "Sun, 06 Nov 1994 08:49:37 GMT"],
    ]
    for headers in refused {
      #expect(throws: ErrorResponse.self, "\(headers)") { try headers(headers).writeCondition() }
    }
  }

  @Test func readsAreConditionalAsHTTPSays() throws {
    let request = try headers([
      "if-none-match": #"W/"a""#, "if-modified-since": "Sun, 06 Nov 1994 08:49:37 GMT",
      "if-unmodified-since": "whenever", "range": "bytes=1-",
    ]).readRequest(hasRange: true, now: 0)
    #expect(request.conditions.ifNoneMatch == .oneOf([try #require(ETag("a"))]))
    #expect(request.conditions.ifModifiedSince == 784_111_777)
    #expect(request.conditions.ifUnmodifiedSince == nil)
    #expect(request.range == .from(1))
    let head = try headers(["range": "bytes=1-"]).readRequest(hasRange: false, now: 0)
    #expect(head == ReadRequest())
    #expect(throws: ErrorResponse.self) {
      try headers(["if-match": "a"]).readRequest(hasRange: true, now: 0)
    }
  }

  @Test func errorsAreJSONForWhoAsksForIt() throws {
    for accept in ["application/json", "text/html, application/json;q=0.9", "Application/JSON"] {
      #expect(try headers(["accept": accept]).acceptsJSON, "\(accept)")
    }
    for accept in ["*/*", "text/plain", "application/*", "application/jsonp"] {
      #expect(try !headers(["accept": accept]).acceptsJSON, "\(accept)")
    }
  }

  @Test func onlyWholeValuesReplaceValues() throws {
    try headers(["content-encoding": "Identity"]).checkContent()
    let refusals: [(HTTPHeaders, HTTPResponseStatus)] = [
      (["content-range": "bytes 5-9/10"], .badRequest),
      (["content-encoding": "gzip"], .unsupportedMediaType),
      (["content-encoding": "identity, gzip"], .unsupportedMediaType),
    ]
    for (headers, status) in refusals {
      #expect { try headers(headers).checkContent() } throws: {
        ($0 as? ErrorResponse)?.status == status
      }
    }
  }
}
