import ServiceKit

/// Parses the JSON file that overrides the session limits of the command line.
enum LimitsFile {
  static let maximumBytes = 64 * 1024

  private static let fields = [
    "concurrency", "connectTimeout", "idleTimeout", "queue", "queueTimeout", "reconnectTimeout",
    "sessionTimeout",
  ]

  /// - Parameter base: The values of the limits that the file omits.
  static func parse(
    _ bytes: [UInt8], base: SessionLimits
  ) throws(ConfigurationError) -> SessionLimits {
    try ConfigurationObject.read(bytes, fields: fields) { file in
      var limits = base
      file.update(&limits.concurrency, "concurrency", in: SessionLimits.concurrencyRange)
      file.update(&limits.queue, "queue", in: SessionLimits.queueRange)
      file.update(&limits.queueTimeout, "queueTimeout")
      file.update(&limits.sessionTimeout, "sessionTimeout")
      file.update(&limits.idleTimeout, "idleTimeout")
      file.update(&limits.connectTimeout, "connectTimeout")
      file.update(
        &limits.reconnectTimeout, "reconnectTimeout", in: SessionLimits.reconnectTimeoutRange)
      return limits
    }
  }
}

extension ConfigurationObject {
  fileprivate func update(_ limit: inout Int, _ field: String, in range: ClosedRange<Int>) {
    let allowed = "a whole number from \(range.lowerBound) to \(range.upperBound)"
    let value = optional(field, toBe: allowed) { (value: Int) in range.contains(value) ? value : nil
    }
    limit = value ?? limit
  }

  fileprivate func update(
    _ limit: inout Duration, _ field: String,
    in range: ClosedRange<Duration> = SessionLimits.durationRange
  ) {
    let allowed =
      "a duration such as \"1m30s\", from \(range.lowerBound.text) to \(range.upperBound.text)"
    let value = optional(field, toBe: allowed) { (text: String) in
      Duration(text: text).flatMap { range.contains($0) ? $0 : nil }
    }
    limit = value ?? limit
  }
}

extension SessionLimits {
  static let concurrencyRange = 1...1000
  static let queueRange = 0...100_000
  static let durationRange = Duration.milliseconds(10)...(.seconds(7 * 86_400))
  static let reconnectTimeoutRange = Duration.zero...durationRange.upperBound
}
