import JSON
import ServiceKit

/// Parses the JSON file that overrides the session limits of the command line.
enum LimitsFile {
  static let maximumBytes = 64 * 1024

  struct ParseError: Error, Hashable, CustomStringConvertible {
    let description: String
  }

  /// - Parameter base: The values of the limits that the file omits.
  static func parse(
    _ bytes: [UInt8], base: SessionLimits
  ) throws(ParseError) -> SessionLimits {
    var limits = base
    var seen: Set<String> = []
    let root: JSONNode
    do throws(JSONError) {
      root = try JSONDocument(parsing: bytes, limits: .init(bytes: maximumBytes, depth: 4)).root
    } catch {
      throw ParseError(description: "invalid JSON: \(error)")
    }
    guard root.isObject else { throw ParseError(description: "must be a JSON object") }
    for (name, value) in root.members {
      guard seen.insert(name).inserted else {
        throw ParseError(description: "\"\(name)\" appears twice")
      }
      guard let field = Self.fields[name] else {
        throw ParseError(
          description: "unknown limit \"\(name)\"; expected one of "
            + Self.fields.keys.sorted().joined(separator: ", "))
      }
      guard field.set(&limits, value) else {
        throw ParseError(description: "\"\(name)\" must be \(field.allowed)")
      }
    }
    return limits
  }

  private struct Field {
    let allowed: String
    let set: @Sendable (inout SessionLimits, JSONNode) -> Bool

    static func integer(
      _ path: any WritableKeyPath<SessionLimits, Int> & Sendable, _ range: ClosedRange<Int>
    ) -> Field {
      Field(allowed: "a whole number from \(range.lowerBound) to \(range.upperBound)") {
        limits, node in
        guard let value = node.integer, range.contains(value) else { return false }
        limits[keyPath: path] = value
        return true
      }
    }

    static func duration(
      _ path: any WritableKeyPath<SessionLimits, Duration> & Sendable,
      _ range: ClosedRange<Duration> = SessionLimits.durationRange
    ) -> Field {
      Field(
        allowed: "a duration such as \"1m30s\", from \(range.lowerBound.text) to "
          + "\(range.upperBound.text)"
      ) { limits, node in
        guard let value = node.string.flatMap({ Duration(text: $0) }), range.contains(value)
        else { return false }
        limits[keyPath: path] = value
        return true
      }
    }
  }

  private static let fields: [String: Field] = [
    "concurrency": .integer(\.concurrency, SessionLimits.concurrencyRange),
    "queue": .integer(\.queue, SessionLimits.queueRange),
    "queueTimeout": .duration(\.queueTimeout),
    "sessionTimeout": .duration(\.sessionTimeout),
    "idleTimeout": .duration(\.idleTimeout),
    "connectTimeout": .duration(\.connectTimeout),
    "reconnectTimeout": .duration(\.reconnectTimeout, SessionLimits.reconnectTimeoutRange),
  ]
}

extension SessionLimits {
  static let concurrencyRange = 1...1000
  static let queueRange = 0...100_000
  static let durationRange = Duration.milliseconds(10)...(.seconds(7 * 86_400))
  static let reconnectTimeoutRange = Duration.zero...durationRange.upperBound
}
