import FoundationEssentials
import JSON

/// The JSON body of a store API request or response. Numbers are integers, and durations are in
/// milliseconds.
///
/// Sidecars outlive upgrades of the webhook, so fields may be added but never changed. Unknown
/// fields are ignored.
protocol StoreMessage: Codable, Sendable {
  static var maximumBytes: Int { get }
  static var maximumValues: Int { get }
}

extension StoreMessage {
  /// Decodes an untrusted body.
  init(decoding body: [UInt8]) throws {
    let limits = JSONDocument.Limits(bytes: Self.maximumBytes, depth: 8, values: Self.maximumValues)
    self = try JSONValue(parsing: body, limits: limits).decode(Self.self)
  }

  func encoded() throws -> [UInt8] { Array(try JSONEncoder().encode(self)) }
}
