/// Why an image's configuration could not be read.
package struct ImageLookupError: Error, CustomStringConvertible {
  /// What failed and, if an option would help, which one. It contains no credentials.
  package let description: String
  /// Whether the registry was slow, busy or failing, so that a retry may succeed.
  let isTemporary: Bool
  /// The result of an earlier look-up. It serves a container whose kubelet need not ask the registry.
  package let lastKnown: ImageCommand?

  package init(description: String, isTemporary: Bool, lastKnown: ImageCommand? = nil) {
    self.description = description
    self.isTemporary = isTemporary
    self.lastKnown = lastKnown
  }
}
