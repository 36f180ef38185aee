import Glibc
import LocalServers
import Testing

@testable import ChromiumServer

@Suite struct SharedDirectoryTests {
  @Test func symbolicLinksCannotEscape() async throws {
    try await withLocalProcesses { processes in
      let path = try processes.newDirectory("shared")
      let shared = SharedDirectory(path: path)
      #expect(mkdir("\(path)/inside", 0o700) == 0)
      for (name, target) in [
        ("in", "inside"), ("out", "/etc"), ("nowhere", "/nothing/there"), ("up", ".."),
      ] {
        #expect(symlink(target, "\(path)/\(name)") == 0)
      }
      for name in ["", "/inside", "/inside/new/file", "/in/new", "/new"] {
        #expect(shared.contains(path + name), "\(name)")
      }
      for name in ["/out", "/out/passwd", "/out/new", "/nowhere", "/nowhere/x", "/up/x", "/../x"] {
        #expect(!shared.contains(path + name), "\(name)")
      }
    }
  }
}
