import Glibc
import LocalServers
import ServiceKit
import TestSupport
import Testing

@testable import ChromiumServer

@Suite struct DirectoryTests {
  @Test func oneServerAtATimeOwnsADirectory() async throws {
    try await withLocalProcesses { processes in
      let path = try processes.newDirectory("data") + "/a/b"
      do {
        let first = try DataDirectory(path)
        #expect { try DataDirectory(path) } throws: { "\($0)".contains("another server uses") }
        _ = first
      }
      _ = try DataDirectory(path)
      #expect { try DataDirectory("/proc/nothing") } throws: { "\($0)".contains("--data-dir") }
      let long = path + "/" + String(repeating: "x", count: 60)
      #expect { try DataDirectory(long) } throws: { "\($0)".contains("too long") }
    }
  }

  @Test func leftoversOfAPreviousServerAreRemoved() async throws {
    try await withLocalProcesses { processes in
      let path = try processes.newDirectory("data")
      let directory = try DataDirectory(path)
      let directories = try directory.make("one")
      // Include symbolic links that point outside, and read-only files.
      let outside = try processes.newDirectory("outside")
      let script = """
        cd \(directories.profile); mkdir -p a/b; touch a/b/c; chmod 0 a/b/c; ln -s \(outside) link
        touch \(outside)/kept; ln -s nowhere a/dangling
        """
      let shell = try await processes.start(
        LocalProcess.Command(name: "fill", executable: "sh", arguments: ["-c", script]))
      _ = try await shell.waitForExit()
      let stray = try await processes.start(
        LocalProcess.Command(
          name: "stray", executable: "sleep", arguments: ["600"],
          environment: [ProcessTree.variable: directory.tree.subtree("x").marker]))
      // A process has no environment until its `exec` has completed.
      try await waitUntil("the stray process has its marker") { !directory.tree.members().isEmpty }
      #expect(await directory.clean() == 0)
      #expect(try await stray.waitForExit() == .signalled(SIGKILL))
      #expect(access("\(path)/b", F_OK) != 0)
      #expect(access("\(outside)/kept", F_OK) == 0)
    }
  }

  @Test func theEnvironmentOfABrowserHoldsNoSecrets() {
    let command = ChromiumCommand(
      executable: "chromium", network: .filtered(port: 7), isSandboxed: true)
    let directories = ChromiumCommand.Directories(in: "/d/b")
    let environment = command.environment(
      directories, ProcessTree(marker: "m"),
      inherited: ["PATH": "/bin", "LC_ALL": "C", "AWS_SECRET": "x", "HOME": "/root"])
    #expect(environment["PATH"] == "/bin" && environment["LC_ALL"] == "C")
    #expect(environment["HOME"] == "/d/b/home" && environment["TMPDIR"] == "/d/b/t")
    #expect(environment[ProcessTree.variable] == "m")
    #expect(!environment.values.contains("x"))
  }

  @Test func theNetworkIsReachedThroughTheProxyOnly() {
    let directories = ChromiumCommand.Directories(in: "/d/b")
    func arguments(_ network: ChromiumCommand.Network, sandbox: Bool = true) -> [String] {
      ChromiumCommand(executable: "c", network: network, isSandboxed: sandbox)
        .arguments(directories, hasSharedMemory: true)
    }
    let filtered = arguments(.filtered(port: 7))
    #expect(filtered.contains("--proxy-server=socks5://127.0.0.1:7"))
    #expect(filtered.contains("--proxy-bypass-list=<-loopback>"))
    #expect(filtered.contains("--disable-quic"))
    #expect(filtered.contains("--user-data-dir=/d/b/profile"))
    #expect(!filtered.contains("--no-sandbox"))
    #expect(arguments(.direct, sandbox: false).contains("--no-sandbox"))
    #expect(!arguments(.direct).contains { $0.hasPrefix("--proxy") })
    #expect(arguments(.proxy("http://p:1")).contains("--proxy-server=http://p:1"))
  }

  @Test func devToolsAddressesAreParsed() {
    let address = DevToolsAddress(url: "ws://127.0.0.1:9222/devtools/browser/a-b")
    #expect(address?.port == 9222 && address?.path == "/devtools/browser/a-b")
    for url in [
      "ws://127.0.0.1:9222", "ws://10.0.0.1:1/a", "ws://127.0.0.1:x/a", "", "ws://127.0.0.1:0/a",
    ] {
      #expect(DevToolsAddress(url: url) == nil)
    }
  }
}
