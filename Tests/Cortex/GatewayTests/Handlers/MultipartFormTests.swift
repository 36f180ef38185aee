import LLMProtocols
import NIOCore
import TestSupport
import Testing

@testable import Gateway

@Suite struct MultipartFormTests {
  private func form(_ parts: [(head: String, content: String)], end: String = "--b--\r\n")
    -> [UInt8]
  {
    let texts = parts.map { "--b\r\n\($0.head)\r\n\r\n\($0.content)\r\n" }
    return Array((texts.joined() + end).utf8)
  }

  private func model(
    _ body: [UInt8], _ type: String = "multipart/form-data; boundary=b"
  ) throws -> String? {
    try MultipartForm(body, contentType: type).model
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

  @Test func aModelFieldMayBeEmptyButMustHaveABody() throws {
    let head = "content-disposition: form-data; name=model"
    #expect(try model(form([(head, "")])) == "")
    #expect(throws: APIError.self) { try model(Array("--b\r\n\(head)\r\n\r\n--b--".utf8)) }
  }

  @Test func returnsNilWithoutAModelField() throws {
    #expect(try model(form([file])) == nil)
  }

  @Test func rejectsWhatIsNotAForm() {
    for body in [[], Array("--b".utf8), form([file], end: "")] {
      #expect(throws: APIError.self) { try model(body) }
    }
    for type in ["multipart/form-data", "text/plain; boundary=b"] {
      #expect(throws: APIError.self) { try model(form([file]), type) }
    }
  }

  @Test func forwardsOnlyThePartsWithTheProvidersName() throws {
    let head = "content-disposition: form-data; name=model"
    let body = Array("{}\r\n".utf8) + form([(head, "a"), file]) + form([(head, "b")])
    let parsed = try MultipartForm(body, contentType: "multipart/form-data; boundary=b")
    #expect(parsed.model == "a")
    #expect(Array(buffer: parsed.encoded(model: "long")) == form([(head, "long"), file]))
  }

  /// Any input is rejected, or forwarded as a form with the same model.
  @Test func handlesMutatedForms() throws {
    var random = SeededRandom(seed: 1)
    let field = (head: "content-disposition: form-data; name=\"model\"", content: "whisper-1")
    let whole = form([file, field, file])
    var accepted = 0
    for _ in 0..<Soak.size(500, soaking: 50_000) {
      var body = whole
      for _ in 0..<Int.random(in: 1...4, using: &random) {
        let index = Int.random(in: body.indices, using: &random)
        if Bool.random(using: &random) {
          body.remove(at: index)
        } else {
          body[index] = UInt8.random(in: 0...255, using: &random)
        }
      }
      let type = "multipart/form-data; boundary=b"
      let parsed: MultipartForm
      do throws(APIError) {
        parsed = try MultipartForm(body, contentType: type)
      } catch {
        #expect(error.status == 400)
        continue
      }
      let forwarded = try MultipartForm(
        Array(buffer: parsed.encoded(model: parsed.model)), contentType: type)
      #expect(forwarded.model == parsed.model)
      accepted += 1
    }
    #expect(accepted > 0)
  }
}
