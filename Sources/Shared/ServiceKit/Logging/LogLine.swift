import JSON
import Logging

/// Encodes one log event as a JSON line of bounded length.
package struct LogLine {
  /// The maximum line length in bytes, including the newline. Container runtimes split at 16 KiB.
  static let limit = 16 * 1024

  /// Metadata nested deeper than this is omitted.
  private static let maximumDepth = 8

  /// Space reserved for closing brackets, `"truncated":true` and `"lines_dropped"`.
  private static let reserve = 136

  private var writer = JSONWriter(reserving: 512)
  private var isTruncated = false

  /// The bytes that may still be written.
  private var budget: Int { Self.limit - Self.reserve - writer.bytes.count }

  static func encode(
    _ event: LogEvent, label: String, metadata: Logger.Metadata, time: String
  ) -> [UInt8] {
    var line = LogLine(event.level, event.message.description, label: label, time: time)
    if let error = event.error { line.field("error", String(describing: error)) }
    line.add(metadata, hasError: event.error != nil)
    return line.finish()
  }

  init(_ level: Logger.Level, _ message: String, label: String, time: String) {
    writer.beginObject()
    writer.field("time", time)
    writer.field("level", level.rawValue)
    field("message", message, atMost: Self.limit / 2)
    field("logger", label)
  }

  /// Adds a field, unless its text is nil. The key must be new, and not a reserved one.
  package mutating func add(_ key: String, _ text: String?) {
    if let text { member(key, .string(text), depth: 0) }
  }

  mutating func add(_ metadata: Logger.Metadata, hasError: Bool = false) {
    for (key, value) in metadata.sorted(by: { $0.key < $1.key }) {
      member(Self.uniqueKey(key, in: metadata, hasError: hasError), value, depth: 0)
    }
  }

  /// Returns the line, with its newline.
  consuming func finish() -> [UInt8] {
    if isTruncated { writer.field("truncated", true) }
    writer.endObject()
    var bytes = writer.bytes
    // The array can then grow in place.
    writer = JSONWriter(reserving: 0)
    bytes.append(UInt8(ascii: "\n"))
    return bytes
  }

  /// Prefixes a metadata key until it collides with no reserved or existing key.
  private static func uniqueKey(
    _ key: String, in metadata: Logger.Metadata, hasError: Bool
  ) -> String {
    var name = key
    while isReserved(name, hasError: hasError) || (name != key && metadata[name] != nil) {
      name = "metadata_" + name
    }
    return name
  }

  private static func isReserved(_ key: String, hasError: Bool) -> Bool {
    switch key {
    case "time", "level", "message", "logger", "truncated", "lines_dropped": true
    case "error": hasError
    default: false
    }
  }

  /// Writes a key and its value, if the key fits. JSON escaping expands a byte to at most 6.
  private mutating func member(_ key: String, _ value: Logger.Metadata.Value, depth: Int) {
    guard key.utf8.count * 6 + 8 <= budget else {
      isTruncated = true
      return
    }
    writer.key(key)
    write(value, depth: depth)
  }

  private mutating func field(_ key: String, _ text: String, atMost: Int = limit) {
    writer.key(key)
    write(text, atMost: atMost)
  }

  private mutating func write(_ value: Logger.Metadata.Value, depth: Int) {
    switch value {
    case .string(let text): write(text)
    case .stringConvertible(let value): write(value.description)
    case .dictionary, .array:
      guard depth < Self.maximumDepth, budget > 0 else {
        isTruncated = true
        writer.null()
        return
      }
      nest(value, depth: depth + 1)
    }
  }

  private mutating func nest(_ value: Logger.Metadata.Value, depth: Int) {
    switch value {
    case .dictionary(let members):
      writer.beginObject()
      for (key, value) in members.sorted(by: { $0.key < $1.key }) {
        member(key, value, depth: depth)
      }
      writer.endObject()
    case .array(let elements):
      writer.beginArray()
      for element in elements {
        guard budget > 8 else {
          isTruncated = true
          break
        }
        write(element, depth: depth)
      }
      writer.endArray()
    default: write(value, depth: depth)
    }
  }

  /// Writes a string, truncated to the remaining budget.
  private mutating func write(_ text: String, atMost: Int = limit) {
    let budget = min(budget, atMost)
    if text.utf8.count * 6 + 2 <= budget { return writer.string(text) }
    var cost = 2
    var end = text.startIndex
    for index in text.unicodeScalars.indices {
      let scalar = text.unicodeScalars[index]
      switch scalar.value {
      case 0..<0x20: cost += 6
      case 0x22, 0x5C: cost += 2
      default: cost += UTF8.width(scalar)
      }
      if cost > budget {
        isTruncated = true
        return writer.string(String(text[..<end]))
      }
      end = text.unicodeScalars.index(after: index)
    }
    writer.string(text)
  }
}
