import Core

extension String {
  /// Returns at most `limit` UTF-8 bytes, ending on a Unicode scalar. A string that fits is not
  /// copied.
  package func truncated(toBytes limit: Int) -> String {
    utf8.count <= limit ? self : String(prefix(bytes: limit))
  }
}
