/// Keys that stores tend to mishandle.
enum SampleKeys {
  static let all: [String] = [
    "a", "a/", "a//", "a//b", "a/b", "a/b/c", "a-b", "a.b", "a b", "a+b", "a%2Fb", "a%", "%", "=",
    "a=", "a=/b", "a%3D", "/", "//", "/a", "///x", " ", " a ", "+", "?", "a?b=c&d", "#", "a#b",
    "[x]", "{x}", "<x>", "a\\b", "\\", "\"quoted\"", "'", "`", "~", "~root", "a*b", "a|b", "a:b",
    "a;b", "$HOME", "&amp;", "é", "e\u{301}", "日本語/キー", "🗝", "\u{1}", "\n", "a\r\nb", "\t",
    "\u{7f}", "\u{feff}x", "...", ".a", "..a", "a..", "a/.../b", ".hidden/.x", "-", "--help", "A",
    "CON", "null", "healthz", "%-", "%+", "a%-", "a%+/b", "lost+found", "values",
    String(repeating: "x", count: 247), String(repeating: "x", count: 248),
    String(repeating: "x", count: 249), String(repeating: "x", count: 255),
    String(repeating: "x", count: 248) + ".", String(repeating: "x", count: 248) + "..",
    String(repeating: "x", count: 248) + "./b", String(repeating: "x", count: 248) + "/b",
    String(repeating: "x", count: 248) + "-b", String(repeating: "x", count: 248) + " b",
    String(repeating: "x", count: 248) + "b", String(repeating: "x", count: 248) + "%+",
    String(repeating: "x", count: 1024), String(repeating: " ", count: 1024),
    String(repeating: "é", count: 512), String(repeating: "/", count: 1024),
    String(repeating: "a/", count: 512), String(repeating: "日", count: 341),
  ]

  /// Names whose order depends on whether a slash follows them.
  static let plainSegments = ["a", "b", "a-b", "a.b", "a0", "a!", "app", "app-web"]

  /// Parts of keys that servers reserve, rewrite or refuse.
  static let reservedSegments = [
    "", "/", "//", ".", "..", "...", ".a", " ", " .", "a\\b", "\\", "%", "%2F", "%25", "+", "?",
    "#",
    "&", "\u{1}", "\t", "\n", "\u{7f}", "é", "e\u{301}", "日本", "\u{10ffff}", "A", "xl.meta",
    "part.1",
    ".minio.sys", "a__XLDIR__", ".uploads", "a.versions", String(repeating: "x", count: 200),
    String(repeating: "x", count: 256),
  ]

  /// Returns a random key that is built from problematic fragments.
  static func random(using generator: inout some RandomNumberGenerator) -> String {
    let chunks = [
      "a", "b", "/", "/", "-", ".", "=", "%", " ", "é", "0", "~", "%+", "x=", "日",
      String(repeating: "y", count: 100), String(repeating: "%", count: 83), "z",
    ]
    let count = Int.random(in: 1...12, using: &generator)
    var key = ""
    for _ in 0..<count { key += chunks.randomElement(using: &generator) ?? "a" }
    return key
  }
}
