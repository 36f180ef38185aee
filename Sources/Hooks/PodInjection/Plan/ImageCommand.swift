import JSON

/// The part of an image's configuration that says how to run it.
///
/// See https://github.com/opencontainers/image-spec/blob/main/config.md.
package struct ImageCommand: Sendable, Hashable {
  /// `ENTRYPOINT`; may be empty.
  package var entrypoint: [String]
  /// `CMD`; may be empty.
  package var arguments: [String]
  /// `STOPSIGNAL`, as a name such as `SIGQUIT` or a number.
  package var stopSignal: String?
  /// The image reference as it was given, with the digest that was read.
  package var pinnedImage: String
  /// Why the registry could not confirm the digest, if it is that of an earlier look-up.
  package var staleReason: String?

  package init(
    entrypoint: [String], arguments: [String], stopSignal: String?, pinnedImage: String,
    staleReason: String? = nil
  ) {
    self.entrypoint = entrypoint
    self.arguments = arguments
    self.stopSignal = stopSignal
    self.pinnedImage = pinnedImage
    self.staleReason = staleReason
  }

  /// Whether ``pinnedImage`` is `image`, with a digest added unless that has one.
  package func pins(_ image: String) -> Bool {
    if image.contains("@") { return pinnedImage == image }
    return pinnedImage.wholeMatch(of: #/([^@]+)@sha(?:256|512):[0-9a-f]+/#)?.1 == image[...]
  }

  /// The size in bytes of what the image has supplied, as JSON.
  var encodedSize: Int {
    let words = entrypoint + arguments + [stopSignal ?? ""]
    return JSONValue.array(words.map(JSONValue.string)).encoded.count
  }
}
