import FoundationEssentials
import Glibc
import GrantFile
import LocalServers
import Testing

@Suite final class SupervisorDirectoryTests {
  private let directory: SupervisorDirectory

  init() throws { directory = SupervisorDirectory(path: try TemporaryDirectory.make()) }

  deinit { try? FileManager.default.removeItem(atPath: directory.path) }

  @Test func storesAndRevokesAGrant() throws {
    #expect(directory.grantFile.read() == nil)
    for grant in [LocalGrant(term: .max, fencingToken: .max), LocalGrant(term: 2)] {
      try directory.grantFile.write(grant)
      #expect(directory.grantFile.read() == grant)
    }
    try directory.grantFile.remove()
    try directory.grantFile.remove()
    #expect(directory.grantFile.read() == nil)
  }

  @Test func reportsLastUntilTheirDescriptorsAreClosed() throws {
    try directory.createStateFile()
    let waiting = try directory.report(.waiting, container: "a")
    #expect(try directory.state(of: "a") == .waiting)
    #expect(try directory.state(of: "b") == nil)
    #expect(!directory.hasRunningApplication)

    let running = try ["a", "b"].map { try directory.report(.running, container: $0) }
    try directory.createStateFile()
    #expect(try directory.state(of: "a") == .running)
    let settled = try directory.report(.settled, container: "a")
    #expect(try directory.state(of: "a") == .settled)
    #expect(try directory.state(of: "b") == .running)
    close(settled)
    close(waiting)
    close(running[0])
    #expect(try directory.state(of: "a") == nil)
    #expect(directory.hasRunningApplication)
    close(running[1])
    #expect(!directory.hasRunningApplication)
  }

  @Test(arguments: [[], ["a"], ["b", "a"], ["a", "a", "c"], ["c", "b", "a"]])
  func containersCanBeLeftOut(names: [String]) throws {
    try directory.createStateFile()
    let waiting = try directory.report(.waiting, container: "d")
    defer { close(waiting) }
    for name in ["a", "b", "c"] {
      let running = try directory.report(.running, container: name)
      #expect(directory.hasRunningApplication(besides: names) == !names.contains(name))
      close(running)
    }
  }

  @Test func locksAreSharedOnlyInTheFileSystemThatTheSidecarHasMounted() throws {
    try directory.recordSidecarMount()
    #expect(directory.sharesLocksWithSidecar)
    // The copy has the same files, as another container's mount has under gVisor.
    let copy = SupervisorDirectory(path: directory.path + "-copy")
    try FileManager.default.copyItem(atPath: directory.path, toPath: copy.path)
    defer { try? FileManager.default.removeItem(atPath: copy.path) }
    #expect(!copy.sharesLocksWithSidecar)
    try copy.recordSidecarMount()
    #expect(copy.sharesLocksWithSidecar)
  }

  @Test func nothingRunsWithoutAStateFile() {
    #expect(throws: GrantFileError.self) { try self.directory.report(.running, container: "a") }
    #expect(!directory.hasRunningApplication)
  }

  @Test func anUnreadableStateFileCountsAsRunning() {
    #expect(symlink("elsewhere", directory.path + "/state") == 0)
    #expect(directory.hasRunningApplication)
  }
}
