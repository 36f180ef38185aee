/// A page as text, for a reader that cannot see it, such as a language model: close to Markdown.
///
///     # A heading
///     A paragraph with [a link](https://example.test/).
///     - a list's item
///       1. one of a list in it
///     | a table's | cells |
///     [textbox "Name" = "Bob" required]
///     [checkbox "I agree" checked]
///     [combobox "Country" = "France" of "Germany", "France"]
///     [image "A cat"]
///
/// Only what is shown is in it. It is what the page says, and not to be trusted.
package struct AccessibleText: Sendable, Hashable {
  package struct Options: Sendable, Hashable {
    /// Of the text, in UTF-8.
    package var maximumBytes = 100_000
    /// Whether links have their addresses.
    package var includesURLs = true
    /// Whether what can be clicked or filled in has a number (`[button "Save" #12]`), for
    /// ``Page/click(_:timeout:)`` and ``Page/fill(_:with:timeout:)``. Numbers last as long as the
    /// page does.
    package var showsNumbers = false

    package init() {}
  }

  package let text: String
  /// There is more on the page than the text had room for.
  package let isCut: Bool
}
