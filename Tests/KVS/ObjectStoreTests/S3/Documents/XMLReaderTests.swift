import TestSupport
import Testing

@testable import ObjectStore
@testable import XML

@Suite("S3: XML")
struct XMLReaderTests {
  private typealias Event = XMLReader.Event

  /// Returns the events of a document that arrives in chunks, and whether it is complete.
  private static func events(
    _ chunks: [[UInt8]]
  ) throws(XMLError) -> (events: [XMLReader.Event], isComplete: Bool) {
    let reader = XMLReader()
    var events: [XMLReader.Event] = []
    for chunk in chunks { try reader.parse(chunk) { events.append($0) } }
    let end: Void? = try? reader.parse([], isFinal: true) { events.append($0) }
    return (events, end != nil)
  }

  private static let sample = """
    <?xml version="1.0" encoding="UTF-8"?>
    <!-- a > b --><Error a='>' b="/"><Code>A&amp;B&#x41;&#66;</Code><Empty/><x:y />
    <Text><![CDATA[<&>]]> é</Text ></Error>

    """

  @Test("Elements, text, references, comments and CDATA are parsed at any chunk boundary")
  func sample() throws {
    let bytes = Array(Self.sample.utf8)
    let expected: [XMLReader.Event] = [
      .start("Error"), .start("Code"), .text("A&BAB"), .end("Code"), .start("Empty"),
      .end("Empty"), .start("x:y"), .end("x:y"), .text("\n"), .start("Text"), .text("<&> é"),
      .end("Text"), .end("Error"),
    ]
    for cut in 0...bytes.count {
      let (events, isComplete) = try Self.events([Array(bytes[..<cut]), Array(bytes[cut...])])
      #expect(events == expected)
      #expect(isComplete)
    }
    let single = try Self.events(bytes.map { [$0] })
    #expect(single.events == expected)
    for cut in 0..<(bytes.count - 10) {
      let part = try Self.events([Array(bytes[..<cut])])
      #expect(!part.isComplete)
    }
  }

  @Test(
    "Malformed XML and document type declarations are rejected",
    arguments: [
      "<!DOCTYPE a [<!ENTITY b 'c'>]><a/>", "<a></b>", "</a>", "<a/><b/>", "text", "<a>&b;</a>",
      "<a>&amp</a>", "<a b=<c></a>", "< a/>", "<a>&#x110000;</a>", "<a>&#-1;</a>", "<>",
      "<a/>text",
    ])
  func malformed(_ text: String) {
    #expect(throws: XMLError.self) {
      // The extra tag ends any pending text.
      let all = try Self.events([Array(text.utf8), Array("<end>".utf8)])
      if !all.isComplete { throw XMLError.malformed("cut") }
    }
  }

  @Test("Depth and length are bounded")
  func bounds() {
    let deep = String(repeating: "<a>", count: 33)
    #expect(throws: XMLError.tooDeep) { _ = try Self.events([Array(deep.utf8)]) }
    for long in ["<a>", "<a ", "<!--", "<a><![CDATA[", "<"] {
      let text = long + String(repeating: "x", count: 70_000)
      #expect(throws: XMLError.self) { _ = try Self.events([Array(text.utf8)]) }
    }
  }

  @Test("Random input gives the same result however it is chunked")
  func fuzz() {
    var random = SeededRandom(seed: 5)
    let alphabet = Array("<>/!-[]CDATA?&;#x\"' a=b\u{e9}".utf8)
    for _ in 0..<Soak.size(2_000, soaking: 20_000) {
      var bytes = Array(Self.sample.utf8)
      if Bool.random(using: &random) {
        bytes = (0..<Int.random(in: 1...40, using: &random)).map { _ in
          alphabet.randomElement(using: &random) ?? 0
        }
      } else {
        for _ in 0..<Int.random(in: 1...4, using: &random) {
          bytes[Int.random(in: 0..<bytes.count, using: &random)] =
            alphabet.randomElement(using: &random) ?? 0
        }
      }
      let cut = Int.random(in: 0...bytes.count, using: &random)
      #expect(
        outcome([bytes]) == outcome([Array(bytes[..<cut]), Array(bytes[cut...])]),
        "\(String(decoding: bytes, as: UTF8.self))")
    }
  }

  private func outcome(_ chunks: [[UInt8]]) -> [XMLReader.Event]? {
    do throws(XMLError) {
      let (events, isComplete) = try Self.events(chunks)
      return isComplete ? events : nil
    } catch {
      return nil
    }
  }

  @Test("Leading whitespace and control characters in the echoed key are accepted")
  func echoedKey() throws {
    let text = " \n<?xml version='1.0'?><Result><Key>a&#x1;</Key><UploadId>7</UploadId></Result>"
    #expect(try XMLFields(Array(text.utf8))["UploadId"] == "7")
  }

  @Test("Characters that XML 1.0 forbids are preserved at any chunk boundary")
  func forbiddenCharacters() throws {
    let text = "\n<?xml version='1.0'?><a>&#x01;b&#2;\u{3}\u{FFFF}\u{FFFD}&amp;#1;&#xD;</a>"
    let bytes = Array(text.utf8)
    let expected: [Event] = [
      .start("a"), .text("\u{1}b\u{2}\u{3}\u{FFFF}\u{FFFD}&#1;\r"), .end("a"),
    ]
    for cut in 0...bytes.count {
      #expect(outcome([Array(bytes[..<cut]), Array(bytes[cut...])]) == expected)
    }
    #expect(outcome([Array("<a/>\u{1}".utf8)]) == nil)
  }

  @Test("A full page gives each entry its own fields")
  func fullPage() throws {
    func page(_ last: String) -> [UInt8] {
      let entries = (0..<999).map {
        "<Contents><Key>key-\($0)</Key><LastModified>1970-01-01T00:00:\(10 + $0 % 50).5Z</LastModified>"
          + "<ETag>&#34;tag-\($0)&#34;</ETag><Size>\($0)</Size></Contents>"
      }
      return Array("<ListBucketResult>\(entries.joined())\(last)</ListBucketResult>".utf8)
    }
    var document = S3ListDocument()
    try document.append(page(""))
    try document.finish()
    let expected = (0..<999).map {
      ListedObject(
        key: "key-\($0)", size: $0, etag: ETag(validated: "tag-\($0)"),
        modified: Int64(10 + $0 % 50))
    }
    #expect(document.objects == expected)
    var incomplete = S3ListDocument()
    #expect(throws: XMLError.self) {
      try incomplete.append(page("<Contents><Key>last</Key></Contents>"))
    }
  }

  @Test("A listing has its keys decoded, and is rejected if incomplete")
  func list() throws {
    let text = """
      <ListBucketResult><Name>b</Name><Prefix/><IsTruncated>true</IsTruncated>
      <NextContinuationToken>a+b/=</NextContinuationToken>
      <Contents><Key>a+b%2B%0A</Key><LastModified>2026-11-21T16:05:52.000Z</LastModified>
      <ETag>&quot;abc&quot;</ETag><Size>7</Size><Owner><ID>x</ID></Owner></Contents>
      <CommonPrefixes><Prefix>c%2F</Prefix></CommonPrefixes>
      <EncodingType>url</EncodingType></ListBucketResult>
      """
    var document = S3ListDocument()
    try document.append(Array(text.utf8))
    try document.finish()
    #expect(document.objects.map(\.key) == ["a b+\n"])
    #expect(document.objects.first?.etag == ETag("abc"))
    #expect(document.objects.first?.size == 7)
    #expect(document.prefixes == ["c/"])
    #expect(document.continuation == "a+b/=")
    for (part, other) in [("<Size>7</Size>", ""), ("abc", "a\"c"), ("%0A", "%0"), ("List", "Lost")]
    {
      var document = S3ListDocument()
      #expect(throws: XMLError.self) {
        try document.append(Array(text.replacing(part, with: other).utf8))
        try document.finish()
      }
    }
    var cut = S3ListDocument()
    try cut.append(Array(text.utf8.dropLast(5)))
    #expect(throws: XMLError.self) { try cut.finish() }
  }
}
