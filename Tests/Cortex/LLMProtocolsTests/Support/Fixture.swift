import Foundation
import JSON
import LLMProtocols
import Testing

/// Bodies as the Python SDKs of OpenAI (3.54) and Anthropic (2.12) sent them.
enum Fixture {
  static func bytes(_ name: String, from sdk: String = "OpenAI") throws -> [UInt8] {
    let path = try #require(
      Bundle.module.path(forResource: "Fixtures/\(sdk)/\(name)", ofType: "json"))
    return try Array(Data(contentsOf: URL(filePath: path)))
  }
}

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func text(_ bytes: some Collection<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }

func json(_ text: String) throws -> JSONNode { try JSONDocument(parsing: bytes(text)).root }

extension ChunkEncoder {
  func content(_ text: String) -> [UInt8] { delta { $0.field("content", text) } }
}
