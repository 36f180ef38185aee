import LLMProtocols
import Testing

@testable import Gateway

@Suite struct MultipartModelFieldTests {
  private func form(_ parts: [(head: String, content: String)], end: String = "--b--\r\n")
    -> [UInt8]
  {
    let texts = parts.map { "--b\r\n\($0.head)\r\n\r\n\($0.content)\r\n" }
    return Array((texts.joined() + end).utf8)
  }

  private func model(
    _ body: [UInt8], _ type: String = "multipart/form-data; boundary=b"
  ) throws -> String? {
    try MultipartModelField.find(in: body, contentType: type).map {
      String(decoding: body[$0], as: UTF8.self)
    }
  }

  private let file = (
    head: "Content-Disposition: form-data; name=\"file\"; filename=\"model\"\r\nContent-Type: x/y",
    content: "name=\"model\"\r\n--not-b\r\n"
  )

  @Test func findsTheFieldAtAnyPosition() throws {
    let field = (head: "content-disposition: form-data; name=\"model\"", content: "whisper-1")
    #expect(try model(form([file, field])) == "whisper-1")
    #expect(try model(form([field, file])) == "whisper-1")
    #expect(
      try model(form([field]), "Multipart/Form-Data; charset=x; Boundary=\"b\"") == "whisper-1")
  }

  @Test func rejectsDuplicateFields() throws {
    let fields = ["allowed", "forbidden"].map {
      (head: "content-disposition: form-data; name=\"model\"", content: $0)
    }
    #expect(throws: APIError.self) { try model(form([fields[0], file, fields[1]])) }
  }

  @Test(arguments: [
    #"Content-Disposition: form-data; NAME="model""#,
    "Content-Disposition: form-data;\tname = model ",
    #"Content-Disposition: form-data; name="mo\del""#,
    "Content-Disposition: form-data; name*=utf-8''%6Dodel",
    "Content-Disposition: form-data;\r\n name=model",
    "Content-Disposition: form-data; x=\u{600}; name=model",
    "A: b\nContent-Disposition: form-data; name=model",
    "A: \(String(repeating: "b", count: 4096))\r\nContent-Disposition: form-data; name=model",
  ])
  func rejectsADuplicateWithObfuscatedHeaders(_ head: String) {
    let first = (head: "content-disposition: form-data; name=model", content: "allowed")
    #expect(throws: APIError.self) { try model(form([first, (head, "forbidden")])) }
  }

  @Test(arguments: [#"x="; boundary=a"; boundary=b"#, "boundary=a; BOUNDARY*=b", #"boundary="\b""#])
  func rejectsAnAmbiguousBoundary(_ parameters: String) {
    #expect(throws: APIError.self) { try model(form([file]), "multipart/form-data; \(parameters)") }
  }

  @Test func rejectsADuplicateWithoutAFinalBoundary() {
    let field = (head: "content-disposition: form-data; name=model", content: "x")
    #expect(throws: APIError.self) { try model(form([field, field], end: "")) }
  }

  @Test func returnsNilWithoutAModelField() throws {
    #expect(try model(form([file])) == nil)
    #expect(try model([]) == nil)
    #expect(try model(Array("--b".utf8)) == nil)
    #expect(try model(form([file], end: "")) == nil)
    let field = (head: "content-disposition: form-data; name=\"model\"", content: "x")
    #expect(try model(form([field]), "multipart/form-data") == nil)
    #expect(try model(form([field]), "text/plain; boundary=b") == nil)
  }

  /// For any input, the search terminates and its result lies within the body.
  @Test func handlesMutatedForms() {
    var random = SystemRandomNumberGenerator()
    let field = (head: "content-disposition: form-data; name=\"model\"", content: "whisper-1")
    let whole = form([file, field, file])
    for _ in 0..<500 {
      var body = whole
      for _ in 0..<Int.random(in: 1...4, using: &random) {
        let index = Int.random(in: body.indices, using: &random)
        if Bool.random(using: &random) {
          body.remove(at: index)
        } else {
          body[index] = UInt8.random(in: 0...255, using: &random)
        }
      }
      do throws(APIError) {
        let found = try MultipartModelField.find(
          in: body, contentType: "multipart/form-data; boundary=b")
        #expect(found.map { $0.upperBound <= body.count } ?? true)
      } catch {
        #expect(error.status == 400)
      }
    }
  }
}
