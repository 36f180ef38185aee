import ChromiumServer
import Glibc
import LocalServers
import TestSupport
import Testing

@Suite struct ProcessTreeTests {
  /// Starts a shell whose processes belong to a tree.
  private func start(
    _ script: String, _ tree: ProcessTree, _ processes: LocalProcesses
  ) async throws -> LocalProcess {
    try await processes.start(
      LocalProcess.Command(
        name: "tree", executable: "sh", arguments: ["-c", script],
        environment: [ProcessTree.variable: tree.marker]))
  }

  private func newTree() -> ProcessTree {
    ProcessTree(marker: "test-\(getpid())-\(UInt64.random(in: 0 ... .max))")
  }

  @Test func daemonizedProcessesAreFoundAndKilled() async throws {
    try await withLocalProcesses { processes in
      let tree = newTree()
      #expect(tree.members().isEmpty)
      // A child; one in a session of its own; one whose parent has ended; the shell itself.
      let shell = try await start(
        "sleep 600 & setsid sleep 600 & (setsid sleep 600 &); echo ready; wait", tree, processes)
      try await withDeadline(.seconds(120), "it is ready") {
        try await shell.line(containing: "ready")
      }
      try await waitUntil("the processes have started") { tree.members().count == 4 }
      let stranger = try await start("echo ready; exec sleep 600", newTree(), processes)
      try await stranger.line(containing: "ready")
      #expect(await tree.kill(within: .seconds(120)) == [])
      #expect(tree.members().isEmpty)
      #expect(try await shell.waitForExit() == .signalled(SIGKILL))
      // Unrelated processes of the same program are not killed.
      #expect(stranger.exitStatus == nil)
    }
  }

  @Test func aTreeThatKeepsForkingIsKilled() async throws {
    try await withLocalProcesses { processes in
      let tree = newTree()
      let shell = try await start(
        "grow() { while :; do setsid sleep 600 & sleep 0.01; done; }; grow & echo ready; grow",
        tree, processes)
      try await shell.line(containing: "ready")
      try await waitUntil("the processes have started") { tree.members().count > 20 }
      #expect(await tree.kill(within: .seconds(60)) == [])
      #expect(tree.members().isEmpty)
    }
  }

  @Test func aSubtreeBelongsOnlyToItsParentTree() async throws {
    try await withLocalProcesses { processes in
      let tree = newTree()
      let like = ProcessTree(marker: tree.marker + "0")
      for subtree in [tree.subtree("a"), tree.subtree("b"), like] {
        let shell = try await start("echo ready; sleep 600", subtree, processes)
        try await shell.line(containing: "ready")
      }
      try await waitUntil("the processes have started") {
        tree.members().count >= 4 && like.members().count >= 2
      }
      let all = tree.members().count
      #expect(await tree.subtree("a").kill(within: .seconds(120)) == [])
      #expect(tree.members().count == all / 2)
      #expect(await tree.kill(within: .seconds(120)) == [])
      #expect(tree.members().isEmpty && !like.members().isEmpty)
      #expect(await like.kill(within: .seconds(120)) == [])
    }
  }

  /// Sandboxed processes hide their environment, and some programs overwrite it.
  @Test func unmarkedProcessesAreFoundByParentAndSession() async throws {
    try await withLocalProcesses { processes in
      let tree = newTree()
      // A child with a child of its own; one in another session; an orphan of this session.
      let shell = try await start(
        """
        env -i sh -c 'sleep 600 & sleep 600; :' & env -i setsid sleep 600 & (env -i sleep 600 &)
        echo ready; wait
        """, tree, processes)
      try await shell.line(containing: "ready")
      let leader = try #require(shell.processIdentifier)
      try await waitUntil("the orphan is known by its session only") {
        tree.members(leader: leader).count == 6 && tree.members().count == 5
      }
      #expect(tree.memory(leader: leader) > 0)
      // Descendants are still killed after their parent has died.
      #expect(await tree.kill(leader: leader, within: .seconds(120)) == [])
      #expect(tree.members(leader: leader).isEmpty)
    }
  }

  @Test func processesThatOverwriteTheirEnvironmentAreFoundByArgument() async throws {
    try await withLocalProcesses { processes in
      let tree = ProcessTree(
        marker: newTree().marker, argument: "--dir=/\(UInt64.random(in: 0 ... .max))/")
      let subtree = tree.subtree("a")
      let argument = try #require(subtree.argument)
      let shell = try await processes.start(
        LocalProcess.Command(
          name: "tree", executable: "sh",
          arguments: ["-c", "echo ready; sleep 600; :", "sh", "\(argument)profile"]))
      try await shell.line(containing: "ready")
      try await waitUntil("the processes have started") { subtree.members().count == 2 }
      #expect(tree.members().count == 2 && tree.subtree("b").members().isEmpty)
      #expect(await subtree.kill(within: .seconds(120)) == [])
    }
  }
}
