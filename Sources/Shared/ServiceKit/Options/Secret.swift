package import Core
import ArgumentParser

/// A string that prints as `<secret>`, also when it is nested in another value.
package struct Secret: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible,
  CustomReflectable
{
  /// The plain value. Never put it in logs, metrics or errors.
  package let reveal: String

  /// The file that the value was read from, for programs that reload it. Equality ignores it.
  package let file: String?

  package init(_ text: String, file: String? = nil) {
    reveal = text
    self.file = file
  }

  package static func == (left: Self, right: Self) -> Bool { left.reveal == right.reveal }
  package func hash(into hasher: inout Hasher) { hasher.combine(reveal) }

  package var description: String { "<secret>" }
  package var debugDescription: String { description }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension Secret {
  /// Reads a file of at most 64 KiB, and removes its final line ends.
  ///
  /// - Throws: If the file is unreadable, empty or not UTF-8.
  package init(contentsOf path: String) throws(SmallFile.Failure) {
    try self.init(fileContents: try SmallFile.read(path, limit: 64 << 10), file: path)
  }

  /// Like ``init(contentsOf:)``, for a file that has already been read.
  package init(fileContents: [UInt8], file: String? = nil) throws(SmallFile.Failure) {
    self.init(try SmallFile.secret(of: fileContents), file: file)
  }
}

extension OptionFormat<Secret> {
  /// The path of a file that contains a secret.
  package static var secretFile: Self {
    Self(allowed: "a file that can be read", completion: .file()) { try Secret(contentsOf: $0) }
  }
}
