import Core
package import ArgumentParser
import NIOCore

/// How the text of an option becomes a value, and how the help and errors describe it.
package struct OptionFormat<Value: Sendable>: Sendable {
  /// A noun phrase that describes valid values.
  package let allowed: String
  private(set) var isSensitive: @Sendable (_ text: String) -> Bool
  let completion: CompletionKind?
  let describe: @Sendable (Value) -> String
  /// Returns `nil` or throws if the text is invalid.
  package let parse: @Sendable (String) throws -> Value?

  /// - Parameters:
  ///   - allowed: A noun phrase that describes valid values, for the error message.
  ///   - isSensitive: Whether errors omit the text, because it may contain a password.
  ///   - completion: The shell completion.
  ///   - describe: Formats the default for the help.
  ///   - parse: Returns the value, or `nil` if the text is invalid. It may also throw an error,
  ///     whose description is appended to `allowed`.
  package init(
    allowed: String, isSensitive: Bool = false, completion: CompletionKind? = nil,
    describe: @escaping @Sendable (Value) -> String = { "\($0)" },
    parse: @escaping @Sendable (String) throws -> Value?
  ) {
    self.allowed = allowed
    self.isSensitive = { _ in isSensitive }
    self.completion = completion
    self.describe = describe
    self.parse = parse
  }

  /// The same format, with errors that omit a text for which `mayContainPassword` returns `true`.
  package func hidingText(where mayContainPassword: @escaping @Sendable (String) -> Bool) -> Self {
    var format = self
    format.isSensitive = mayContainPassword
    return format
  }

  /// A comma-separated list. Whitespace around the entries is ignored.
  ///
  /// - Parameters:
  ///   - kind: Describes the entries in the plural, such as "host:port addresses".
  ///   - parse: Returns an entry, or `nil` if it is invalid.
  package static func list<Element>(
    of kind: String, parse: @escaping @Sendable (String) -> Element?
  ) -> Self where Value == [Element] {
    Self(
      allowed: "\(kind), separated by commas, none empty",
      describe: { $0.isEmpty ? "none" : $0.map { "\($0)" }.joined(separator: ",") },
      parse: { text in
        var elements: [Element] = []
        for entry in text.split(separator: ",", omittingEmptySubsequences: false) {
          let trimmed = entry.trimmingWhitespace()
          guard !trimmed.isEmpty, let element = parse(trimmed) else { return nil }
          elements.append(element)
        }
        return elements
      })
  }
}

extension OptionFormat<String> {
  /// Any text.
  package static var string: Self { Self(allowed: "any string") { $0 } }

  /// The path of a file, which need not exist.
  package static var file: Self { Self(allowed: "a path", completion: .file()) { $0 } }

  /// The path of a directory, which need not exist.
  package static var directory: Self { Self(allowed: "a path", completion: .directory) { $0 } }

  /// Text for which `isValid` returns `true`.
  package static func string(
    allowed: String, where isValid: @escaping @Sendable (String) -> Bool
  ) -> Self {
    Self(allowed: allowed) { isValid($0) ? $0 : nil }
  }
}

extension OptionFormat<[String]> {
  /// A comma-separated list of any strings.
  package static var strings: Self { .list(of: "strings") { $0 } }
}

extension OptionFormat<Int> {
  /// A whole number in `range`.
  package static func integer(in range: ClosedRange<Int>) -> Self {
    Self(allowed: "a whole number from \(range.lowerBound) to \(range.upperBound)") { text in
      Int(text).flatMap { range.contains($0) ? $0 : nil }
    }
  }

  /// A number of bytes in `range`, such as `1024`, `64KiB`, `64Ki` or `64K`.
  package static func bytes(in range: ClosedRange<Int>) -> Self {
    Self(
      allowed: "a size such as 512MiB, "
        + "from \(ByteCount.text(range.lowerBound)) to \(ByteCount.text(range.upperBound))",
      describe: { ByteCount.text($0) },
      parse: { text in ByteCount.parse(text).flatMap { range.contains($0) ? $0 : nil } })
  }
}

extension OptionFormat<Bool> {
  /// `true`, `false`, `t`, `f`, `1`, `0`, `yes`, `no`, `on` or `off`, in any case.
  package static var boolean: Self {
    Self(allowed: "true or false") { text in
      switch text.lowercased() {
      case "true", "t", "1", "yes", "on": true
      case "false", "f", "0", "no", "off": false
      default: nil
      }
    }
  }
}

extension OptionFormat<Duration> {
  /// A duration such as `1m30s`; see `Duration(text:)`. The default range ends at one year.
  package static func duration(
    in range: ClosedRange<Duration> = .zero...(.seconds(31_536_000))
  ) -> Self {
    Self(
      allowed: "a duration such as 1m30s or 500ms, "
        + "from \(range.lowerBound.text) to \(range.upperBound.text)",
      describe: { $0.text },
      parse: { text in Duration(text: text).flatMap { range.contains($0) ? $0 : nil } })
  }

  /// A whole number of seconds in `range`, for options whose names end in `-seconds`.
  package static func seconds(in range: ClosedRange<Int>) -> Self {
    let integer = OptionFormat<Int>.integer(in: range)
    return Self(
      allowed: integer.allowed, describe: { "\($0.components.seconds)" },
      parse: { text in try integer.parse(text).map { .seconds($0) } })
  }
}

extension OptionFormat<TimeAmount> {
  /// A duration, as SwiftNIO's type. The default range ends at one year.
  package static func timeAmount(
    in range: ClosedRange<Duration> = .zero...(.seconds(31_536_000))
  ) -> Self {
    let duration = OptionFormat<Duration>.duration(in: range)
    return Self(
      allowed: duration.allowed, describe: { Duration($0).text },
      parse: { text in try duration.parse(text).map { TimeAmount($0) } })
  }
}

extension OptionFormat<ListenAddress> {
  /// An address to listen on.
  package static var address: Self { Self(allowed: ListenAddress.syntax) { ListenAddress($0) } }
}

extension OptionFormat where Value: CaseIterable & RawRepresentable<String> {
  /// One of the raw values of an enumeration.
  package static var choice: Self {
    let names = Value.allCases.map(\.rawValue)
    return Self(
      allowed: names.joined(separator: ", "), completion: .list(names), describe: { $0.rawValue },
      parse: { Value(rawValue: $0) })
  }
}
