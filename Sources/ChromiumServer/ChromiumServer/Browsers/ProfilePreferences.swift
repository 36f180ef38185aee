import Glibc

/// What a browser knows of itself before it starts for the first time.
///
/// Rules for commands do not see what pages of the browser's own do, which have rights of their own:
/// shortcuts open some, and extensions that are built in open what they like. So the browser itself
/// refuses these addresses, whoever asks for them.
enum ProfilePreferences {
  /// As Chromium's `URLBlocklist` policy takes them, under the name that it has in a profile.
  private static let blocked = [
    "file://*", "chrome://*", "chrome-untrusted://*", "chrome-extension://*", "devtools://*",
  ]

  /// PDFs are downloads, as in browsers without a window: the viewer is an extension with rights.
  /// Nobody sees how words are spelled, and the dictionary would be fetched from the internet.
  private static let text = """
    {"policy":{"url_blocklist":[\(blocked.map { "\"\($0)\"" }.joined(separator: ","))]},\
    "plugins":{"always_open_pdf_externally":true},\
    "browser":{"enable_spellchecking":false},"spellcheck":{"dictionaries":[]}}
    """

  /// - Parameter profile: the directory of a new profile.
  /// - Returns: false if it cannot be written, as `errno` says.
  static func write(to profile: String) -> Bool {
    mkdir("\(profile)/Default", 0o700)
    guard let file = fopen("\(profile)/Default/Preferences", "wx") else { return false }
    let isWritten = fputs(text, file) >= 0
    return fclose(file) == 0 && isWritten
  }
}
