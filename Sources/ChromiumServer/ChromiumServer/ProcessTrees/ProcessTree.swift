import CLinux
import Core
import Glibc
import ServiceKit

/// Finds, measures and kills all processes of a browser: the descendants of a process that was
/// started with a marker in its environment. They are the tree's members.
///
/// Orphans and daemonized processes keep the inherited marker. Processes that hide or overwrite
/// their environment, such as sandboxed ones, are found by parent, by POSIX session or by argument.
package struct ProcessTree: Sendable, Hashable {
  /// The environment variable that holds the marker.
  package static let variable = "HIPPOCAMPUS_PROCESS_TREE"

  package let marker: String
  /// The prefix of an argument that only members have, if there is one.
  package let argument: String?

  /// - Parameters:
  ///   - marker: A unique, non-empty value. The tree `a/b` is part of the tree `a`.
  ///   - argument: An argument prefix that identifies members that overwrite their environment.
  package init(marker: String, argument: String? = nil) {
    self.marker = marker
    self.argument = argument
  }

  /// Returns a part of this tree. `name` is appended to the marker and to the argument prefix.
  package func subtree(_ name: String) -> ProcessTree {
    ProcessTree(marker: "\(marker)/\(name)", argument: argument.map { "\($0)\(name)/" })
  }

  /// Returns the PIDs of the running members, excluding zombies and this process.
  ///
  /// - Parameter leader: The PID of the session leader, which may have exited.
  package func members(leader: Int32? = nil) -> [Int32] {
    members(among: ProcessStatus.all(), leader: leader).map(\.process)
  }

  /// Kills all members, including those that are forked in the meantime, and waits for them to
  /// exit.
  ///
  /// - Returns: The PIDs that remain after `limit`: processes in uninterruptible sleep, or of
  ///   another user.
  package func kill(leader: Int32? = nil, within limit: Duration) async -> [Int32] {
    let deadline = ContinuousClock.now + limit
    var backoff = Backoff(.milliseconds(1) ... .milliseconds(50))
    // Remember members, since they may become unrecognizable once their parents are dead.
    var seenMembers: Set<ProcessStatus.Identity> = []
    while true {
      let statuses = ProcessStatus.all()
      let found = members(among: statuses, leader: leader)
      seenMembers.formUnion(found.map(\.identity))
      let survivors = statuses.filter { seenMembers.contains($0.identity) }
      for member in survivors { member.identity.kill() }
      // When cancelled, make one pass without waiting.
      guard !survivors.isEmpty, .now < deadline, (try? await Task.sleep(for: backoff.next())) != nil
      else {
        return survivors.map(\.process)
      }
    }
  }

  private func members(among statuses: [ProcessStatus], leader: Int32?) -> [ProcessStatus] {
    var members: [ProcessStatus] = []
    var pids: Set<Int32> = []
    var others: [ProcessStatus] = []
    for status in statuses where status.process != getpid() {
      switch marker(of: status.process) {
      case .ours: members.append(status)
      case .foreign: continue
      case .unknown:
        if status.session == leader || hasArgument(status.process) {
          members.append(status)
        } else {
          others.append(status)
          continue
        }
      }
      pids.insert(status.process)
    }
    // Add the descendants of members.
    var isGrowing = !members.isEmpty
    while isGrowing {
      let children = others.filter { pids.contains($0.parent) }
      isGrowing = !children.isEmpty
      members += children
      pids.formUnion(children.map(\.process))
      others.removeAll { pids.contains($0.process) }
    }
    return members
  }

  /// Arguments are separated by NUL, or by spaces if the process has overwritten them.
  private func hasArgument(_ process: Int32) -> Bool {
    guard let argument, let line = Self.read("cmdline", of: process) else {
      return false
    }
    return line.split(whereSeparator: { $0 == 0 || $0 == UInt8(ascii: " ") })
      .contains { $0.starts(with: argument.utf8) }
  }

  private enum Marker {
    case ours
    case foreign
    /// The environment is unreadable or has no marker.
    case unknown
  }

  private func marker(of process: Int32) -> Marker {
    guard let environment = Self.read("environ", of: process) else { return .unknown }
    let name = Array("\(Self.variable)=".utf8)
    guard let entry = environment.split(separator: 0).first(where: { $0.starts(with: name) }) else {
      return .unknown
    }
    let value = entry.dropFirst(name.count)
    let isOurs =
      value.starts(with: marker.utf8)
      && (value.count == marker.utf8.count
        || value.dropFirst(marker.utf8.count).first == UInt8(ascii: "/"))
    return isOurs ? .ours : .foreign
  }

  /// Returns a process's file in `/proc`, or nil if it is missing or unreadable.
  private static func read(_ file: String, of process: Int32) -> [UInt8]? {
    // The limit covers a process's arguments and environment: a quarter of its stack limit.
    try? SmallFile.read("/proc/\(process)/\(file)", limit: 8 << 20)
  }

  // MARK: Memory

  /// Returns the members' total proportional set size (PSS), in bytes. Where the kernel has no
  /// `smaps_rollup`, only unshared pages are counted (proc(5)).
  ///
  /// - Parameter leader: The PID of the session leader, which may have exited.
  package func memory(leader: Int32? = nil) -> Int {
    members(leader: leader).reduce(0) { $0 + Self.memory(of: $1) }
  }

  private static func memory(of process: Int32) -> Int {
    if let bytes = Self.read("smaps_rollup", of: process) {
      let lines = bytes.split(separator: UInt8(ascii: "\n"))
      if let line = lines.first(where: { $0.starts(with: "Pss:".utf8) }) {
        let digits = line.filter { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
        return (Int(String(decoding: digits, as: UTF8.self)) ?? 0) * 1024
      }
    }
    // Total, resident and shared size, in pages.
    let fields = (Self.read("statm", of: process) ?? [])
      .split(separator: UInt8(ascii: " "))
      .compactMap { Int(String(decoding: $0, as: UTF8.self)) }
    guard fields.count > 2 else { return 0 }
    return (fields[1] - fields[2]) * sysconf(Int32(_SC_PAGESIZE))
  }
}
