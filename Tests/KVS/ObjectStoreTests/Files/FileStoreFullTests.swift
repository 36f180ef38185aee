import Glibc
import LocalServers
import Testing

@testable import ObjectStore

@Suite("File store: full disk")
struct FileStoreFullTests {
  /// `RLIMIT_FSIZE` needs no privileges, and fails the same system calls as a full disk.
  @Test("A value that does not fit is refused and leaves nothing")
  func limitedFiles() async throws {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("store")
      let store = try fileStore(directory)
      try await store.put("a/key", "old")
      let worker = try await FileStoreProcess(processes: processes)
        .start("overfill", directory, "a/key", "500000")
      #expect(try await worker.waitForExit() == .exited(0))
      #expect(worker.output.contains("refused: full"), "\(worker.output)")
      #expect(files(below: "\(directory)/temporary") == [])
      #expect(try await store.text("a/key") == "old")
    }
  }

  /// `unshare` lets an unprivileged user mount a tmpfs. If it is not allowed, this falls back to
  /// `RLIMIT_FSIZE`.
  @Test("On a full file system, writes fail while reads and deletes work")
  func fullFileSystem() async throws {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("small")
      let script = """
        if unshare -rm true 2> /dev/null
        then exec unshare -rm sh -c 'mount -t tmpfs -o size=2m none "$1" && exec "$0" fill "$1"' "$0" "$1"
        else exec "$0" overfill "$1" key 500000
        fi
        """
      let worker = try await processes.start(
        LocalProcess.Command(
          name: "fill", executable: "sh",
          arguments: ["-c", script, FileStoreProcess.executable, directory]))
      #expect(try await worker.waitForExit() == .exited(0), "\(worker.output)")
      #expect(worker.output.contains("refused: full"), "\(worker.output)")
    }
  }

  /// The file system runs out of inodes.
  @Test("A store restarts after a killed process has filled the disk")
  func orphanedFilesFillTheDisk() async throws {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("small")
      let script = """
        if unshare -rm true 2> /dev/null
        then exec unshare -rm sh -c '
          mount -t tmpfs -o nr_inodes=200 none "$1" && "$0" overfill "$1" key 500000 || exit
          mkdir "$1/temporary/left"
          while touch "$1/temporary/left/$n" 2> /dev/null; do n=$((n + 1)); done
          exec "$0" overfill "$1" key 500000' "$0" "$1"
        else exec "$0" overfill "$1" key 500000
        fi
        """
      let worker = try await processes.start(
        LocalProcess.Command(
          name: "restart", executable: "sh",
          arguments: ["-c", script, FileStoreProcess.executable, directory]))
      #expect(try await worker.waitForExit() == .exited(0), "\(worker.output)")
    }
  }
}
