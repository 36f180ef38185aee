/// The text of a page as rendered by a browser.
struct PageText: Sendable {
  let text: String
  /// The HTTP status. Nil if loading timed out or there was no response.
  let status: Int?
  /// The byte offset in `text` of the element that the URL's fragment names.
  let section: Int?
}
