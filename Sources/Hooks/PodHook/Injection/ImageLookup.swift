/// Finds out what an image runs, for containers that have no `command`.
package protocol ImageLookup: Sendable {
  /// Reads an image's configuration from its registry.
  ///
  /// - Parameters:
  ///   - image: The container's `image`.
  ///   - pullSecrets: The names in the Pod's `imagePullSecrets`.
  ///   - namespace: The Pod's namespace.
  ///   - timeout: The time limit for the whole look-up.
  func command(
    ofImage image: String, pullSecrets: [String], namespace: String, timeout: Duration
  ) async throws(ImageLookupError) -> ImageCommand
}

/// The part of an image's configuration that says how to run it.
///
/// See https://github.com/opencontainers/image-spec/blob/main/config.md.
package struct ImageCommand: Sendable, Hashable {
  /// `ENTRYPOINT`; may be empty.
  var entrypoint: [String]
  /// `CMD`; may be empty.
  var arguments: [String]
  /// `STOPSIGNAL`, as a name such as `SIGQUIT` or a number.
  var stopSignal: String?
  /// The image reference as it was given, with the digest that was read.
  var pinnedImage: String
  /// Why the registry could not confirm the digest, if it is that of an earlier look-up.
  var staleReason: String?
}

/// Why an image's configuration could not be read.
package struct ImageLookupError: Error, CustomStringConvertible {
  /// What failed and, if an option would help, which one. It contains no credentials.
  package let description: String
  /// Whether the look-up ran out of time, so that a retry may succeed.
  var isTimeout = false
}
