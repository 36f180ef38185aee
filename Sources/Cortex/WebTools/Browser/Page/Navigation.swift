/// The result of a navigation.
struct Navigation: Sendable, Hashable {
  /// The final URL, after HTTP and script redirects.
  let url: String
  /// The HTTP status, or nil if there was no response, as for `about:blank`.
  let status: Int?
  /// Whether the navigation started a download instead of loading a page. The file is not saved.
  let isDownload: Bool
}
