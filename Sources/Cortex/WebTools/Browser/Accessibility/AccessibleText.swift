/// A page rendered as Markdown-like text, for example for a language model.
///
///     # A heading
///     A paragraph with [a link](https://example.test/).
///     - a list item
///       1. a nested item
///     | table | cells |
///     [textbox "Name" = "Bob" required]
///     [checkbox "I agree" checked]
///     [combobox "Country" = "France" of "Germany", "France"]
///     [image "A cat"]
///
/// Hidden content is omitted. The text is untrusted and may contain prompt injection.
struct AccessibleText: Sendable, Hashable {
  struct Options: Sendable, Hashable {
    /// The maximum size of the text in UTF-8.
    var maximumBytes = 100_000
    /// Whether links include their URLs.
    var includesURLs = true
    /// Whether interactive elements show an ID (`[button "Save" #12]`) for
    /// ``Page/click(_:timeout:)`` and ``Page/fill(_:with:timeout:)``. IDs are valid for the current
    /// document.
    var includesElementIDs = false
  }

  let text: String
  /// Whether the text was truncated at the size limit.
  let isTruncated: Bool
}
