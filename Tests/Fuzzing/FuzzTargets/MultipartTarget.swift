import NIOCore

@testable import Gateway

/// The form that a provider gets is accepted too, and names the model that the gateway chose.
///
/// The first line of the input is the `Content-Type`, and the rest is the body.
enum MultipartTarget {
  static func run(_ input: [UInt8]) throws -> Bool {
    let header = input.prefix { $0 != UInt8(ascii: "\n") }
    let type = String(decoding: header, as: UTF8.self)
    let body = Array(input.dropFirst(header.count + 1))
    guard let form = try? MultipartForm(body, contentType: type) else { return false }
    let model = form.model.map { _ in "other" }
    let sent = try MultipartForm(Array(buffer: form.encoded(model: model)), contentType: type)
    try require(sent.model == model, "the provider gets its model's name")
    return true
  }
}
