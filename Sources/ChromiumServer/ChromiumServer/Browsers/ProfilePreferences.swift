import Glibc

/// The preferences that are written into a new Chromium profile.
///
/// ``CommandRules`` checks only DevTools commands, so it cannot see privileged pages that keyboard
/// shortcuts or built-in extensions open. The browser itself must therefore block those URLs.
enum ProfilePreferences {
  /// Patterns for Chromium's `URLBlocklist` policy.
  private static let blocked = [
    "file://*", "chrome://*", "chrome-untrusted://*", "chrome-extension://*", "devtools://*",
  ]

  /// PDFs are downloaded, because the PDF viewer is a privileged extension. Spell checking is off,
  /// because it would download a dictionary.
  private static let text = """
    {"policy":{"url_blocklist":[\(blocked.map { "\"\($0)\"" }.joined(separator: ","))]},\
    "plugins":{"always_open_pdf_externally":true},\
    "browser":{"enable_spellchecking":false},"spellcheck":{"dictionaries":[]}}
    """

  /// Writes the preferences into a profile directory. Returns false and sets `errno` on failure.
  static func write(to profile: String) -> Bool {
    mkdir("\(profile)/Default", 0o700)
    guard let file = fopen("\(profile)/Default/Preferences", "wx") else { return false }
    let isWritten = fputs(text, file) >= 0
    return fclose(file) == 0 && isWritten
  }
}
