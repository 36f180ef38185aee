import Glibc

/// The servers in `scripts/` that are written in Python, and what runs them.
enum ScriptFiles {
  static let installHint = "run scripts/install-test-dependencies"

  private static var root: String {
    #filePath.split(separator: "/", omittingEmptySubsequences: false).dropLast(3)
      .joined(separator: "/")
  }

  /// - Parameter variable: names another Python, if it is set.
  static func python(unless variable: String) -> String {
    getenv(variable).map { String(cString: $0) } ?? "\(root)/.build/venv/bin/python"
  }

  static func path(_ name: String) -> String { "\(root)/scripts/\(name)" }
}
