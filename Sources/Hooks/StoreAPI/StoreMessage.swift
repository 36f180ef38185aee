import FoundationEssentials
import JSON

/// The JSON body of a store API request or response. Numbers are integers, and durations are in
/// milliseconds.
///
/// Sidecars outlive upgrades of the webhook, so fields may be added but never changed. Unknown
/// fields are ignored.
protocol StoreMessage: Codable, Sendable {
  static var maximumBytes: Int { get }
}

extension StoreMessage {
  /// Decodes an untrusted body.
  init(decoding body: [UInt8]) throws {
    // `JSONDecoder` has no limits that can be set, and can trap on untrusted numbers.
    let limits = JSONDocument.Limits(bytes: Self.maximumBytes, depth: 8, values: 4096)
    let json = try JSONValue(parsing: body, limits: limits)
    guard Self.hasOnlyIntegers(json) else {
      throw StoreAPIError(.invalid, "every number must be a 64-bit integer")
    }
    self = try JSONDecoder().decode(Self.self, from: Data(json.encoded))
  }

  func encoded() throws -> [UInt8] { Array(try JSONEncoder().encode(self)) }

  private static func hasOnlyIntegers(_ json: JSONValue) -> Bool {
    switch json {
    case .number: json.integer != nil
    case .array(let elements): elements.allSatisfy(hasOnlyIntegers)
    case .object(let object): object.members.allSatisfy { hasOnlyIntegers($0.value) }
    default: true
    }
  }
}
