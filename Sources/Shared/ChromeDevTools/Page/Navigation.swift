/// The stage of loading to wait for.
package enum PageReadiness: Sendable, Hashable {
  /// The first bytes of the document have arrived.
  case committed
  /// The HTML has been parsed (`DOMContentLoaded`).
  case parsed
  /// Images, style sheets and frames have loaded too (`load`).
  case loaded
}

/// A download that a navigation started. The file is not saved.
package struct Download: Sendable, Hashable {
  package let url: String
  package let suggestedName: String

  package init(url: String, suggestedName: String) {
    self.url = url
    self.suggestedName = suggestedName
  }
}

/// The result of a navigation.
package struct Navigation: Sendable, Hashable {
  /// The final URL, after HTTP and script redirects.
  package let url: String
  /// The HTTP status, or nil if there was no response, as for `about:blank`.
  package let status: Int?
  package let mimeType: String?
  /// The URLs that responded with an HTTP redirect, in order.
  package let redirects: [String]
  /// Set if the navigation started a download instead of loading a page.
  package let download: Download?
}
