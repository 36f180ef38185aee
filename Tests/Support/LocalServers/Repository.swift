import Glibc

/// Locations in the checkout that tests use.
package enum Repository {
  /// The advice to give when a test server is missing.
  static let installHint = "run `make dependencies`"

  /// The absolute path of the folder that holds `Package.swift`.
  package static let root = #filePath.split(separator: "/", omittingEmptySubsequences: false)
    .dropLast(4).joined(separator: "/")

  /// The folder with the built executables: the variable `PROGRAMS`, or `.build/unoptimised`.
  package static let programs =
    getenv("PROGRAMS").map { String(cString: $0) } ?? "\(root)/.build/unoptimised"

  /// The Python interpreter that has the packages of `scripts/setup/requirements.txt`.
  package static let python = "\(root)/.build/venv/bin/python"

  /// Returns the path of a script in `Tests/Support/python`.
  package static func pythonScript(_ name: String) -> String {
    "\(root)/Tests/Support/python/\(name)"
  }
}
