import Foundation
import JSON
import Testing

/// Bodies as Anthropic's Python SDK 2.12 sent them.
enum Fixture {
  static func bytes(_ name: String) throws -> [UInt8] {
    let path = try #require(Bundle.module.path(forResource: "Fixtures/\(name)", ofType: "json"))
    return try Array(Data(contentsOf: URL(filePath: path)))
  }
}

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func text(_ bytes: some Collection<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
