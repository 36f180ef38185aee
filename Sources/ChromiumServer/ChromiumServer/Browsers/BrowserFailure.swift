/// Why there is no browser, in words for clients and logs.
struct BrowserFailure: Error, Hashable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
