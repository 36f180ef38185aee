/// Why an image's configuration could not be read.
package struct ImageLookupError: Error, CustomStringConvertible {
  /// What failed and, if an option would help, which one. It contains no credentials.
  package let description: String
  /// Whether the look-up ran out of time, so that a retry may succeed.
  let isTimeout: Bool

  package init(description: String, isTimeout: Bool) {
    self.description = description
    self.isTimeout = isTimeout
  }
}
