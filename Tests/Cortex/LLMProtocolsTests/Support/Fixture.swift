import Foundation
import JSON
import Testing

/// Bodies as OpenAI's Python SDK 3.54 sent them.
enum Fixture {
  static func bytes(_ name: String) throws -> [UInt8] {
    let path = try #require(
      Bundle.module.path(forResource: "Fixtures/OpenAI/\(name)", ofType: "json"))
    return try Array(Data(contentsOf: URL(filePath: path)))
  }
}

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func text(_ bytes: some Collection<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }

func json(_ text: String) throws -> JSONNode { try JSONDocument(parsing: bytes(text)).root }
