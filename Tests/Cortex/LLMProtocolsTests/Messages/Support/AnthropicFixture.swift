import Foundation
import Testing

/// Bodies as Anthropic's Python SDK 2.12 sent them.
enum AnthropicFixture {
  static func bytes(_ name: String) throws -> [UInt8] {
    let path = try #require(
      Bundle.module.path(forResource: "Fixtures/Anthropic/\(name)", ofType: "json"))
    return try Array(Data(contentsOf: URL(filePath: path)))
  }
}
