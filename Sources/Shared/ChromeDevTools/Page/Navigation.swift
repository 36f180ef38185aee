/// How far a page has to be.
package enum PageReadiness: Sendable, Hashable {
  /// Its first bytes are there.
  case committed
  /// All of its text is there (`DOMContentLoaded`).
  case parsed
  /// Its pictures, style sheets and frames are there too (`load`).
  case loaded
}

/// What the page offered instead of something to show. It is not kept.
package struct Download: Sendable, Hashable {
  package let url: String
  package let suggestedName: String

  package init(url: String, suggestedName: String) {
    self.url = url
    self.suggestedName = suggestedName
  }
}

/// What came of a navigation.
package struct Navigation: Sendable, Hashable {
  /// Where it has led to, after redirects of servers and scripts.
  package let url: String
  /// Of HTTP; nil where there was none, as for `about:blank`.
  package let status: Int?
  package let mimeType: String?
  /// The addresses that servers have redirected from, the first one first.
  package let redirects: [String]
  /// Not nil: there is no new page, but this.
  package let download: Download?
}
