import CLinux
import Core
import Glibc

/// All processes that descend from those that were started with a mark in their environment.
///
/// Whatever they do to get away: a process whose parent has ended, or that has begun a session of
/// its own, still has the environment that it was born with. Some hide theirs (a sandbox does, and
/// so do programs that write over it): those are known by their parents, and by the session of the
/// process that all began with.
package struct ProcessTree: Sendable, Hashable {
  /// The variable that bears the mark.
  package static let variable = "HIPPOCAMPUS_PROCESS_TREE"

  package let marker: String
  /// How an argument begins that only members have; nil: there is none.
  package let argument: String?

  /// - Parameters:
  ///   - mark: not empty, and of no other tree at the same time; a tree whose mark begins with
  ///     another's and a slash belongs to that one too.
  ///   - argument: how an argument begins that members have been started with, if they have one:
  ///     for those who write over their environment.
  package init(marker: String, argument: String? = nil) {
    self.marker = marker
    self.argument = argument
  }

  /// A part of this tree, whose argument goes on with the name and a slash.
  package func subtree(_ name: String) -> ProcessTree {
    ProcessTree(marker: "\(marker)/\(name)", argument: argument.map { "\($0)\(name)/" })
  }

  /// The members that live now, this process never among them. Zombies do not count: they have ended.
  ///
  /// - Parameter leader: the process that a session began with, if it did; it may have ended.
  package func members(leader: Int32? = nil) -> [Int32] {
    members(among: ProcessStatus.all(), leader: leader).map(\.process)
  }

  /// Kills all members, also those that are born meanwhile; returns when there is none left.
  ///
  /// - Returns: those that were still there when `limit` was over: in a system call that does not
  ///   end, or another user's.
  package func kill(leader: Int32? = nil, within limit: Duration) async -> [Int32] {
    let deadline = ContinuousClock.now + limit
    var backoff = Backoff(.milliseconds(1) ... .milliseconds(50))
    // Who was a member is one to the end, though its parents go before it.
    var known: Set<ProcessStatus.Identity> = []
    while true {
      let statuses = ProcessStatus.all()
      let found = members(among: statuses, leader: leader)
      known.formUnion(found.map(\.identity))
      let survivors = statuses.filter { known.contains($0.identity) }
      for member in survivors { member.identity.kill() }
      // Cancelled, it does what it can without waiting.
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
    // Children of members, and theirs.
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

  /// Arguments end with a byte of 0, or where a program has written over them, with a blank.
  private func hasArgument(_ process: Int32) -> Bool {
    guard let argument, let line = ProcFile.read("/proc/\(process)/cmdline") else {
      return false
    }
    return line.split(whereSeparator: { $0 == 0 || $0 == UInt8(ascii: " ") })
      .contains { $0.starts(with: argument.utf8) }
  }

  private enum Marker {
    case ours
    case foreign
    /// There is none to be seen.
    case unknown
  }

  private func marker(of process: Int32) -> Marker {
    guard let environment = ProcFile.read("/proc/\(process)/environ") else { return .unknown }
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

  // MARK: Memory

  /// What all members take, in bytes: shared pages are divided among those who share them, where the
  /// kernel tells (proc(5), `/proc/pid/smaps_rollup`), else they count nowhere.
  ///
  /// - Parameter leader: as for ``members(leader:)``.
  package func memory(leader: Int32? = nil) -> Int {
    members(leader: leader).reduce(0) { $0 + Self.memory(of: $1) }
  }

  private static func memory(of process: Int32) -> Int {
    if let bytes = ProcFile.read("/proc/\(process)/smaps_rollup") {
      let lines = bytes.split(separator: UInt8(ascii: "\n"))
      if let line = lines.first(where: { $0.starts(with: "Pss:".utf8) }) {
        let digits = line.filter { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
        return (Int(String(decoding: digits, as: UTF8.self)) ?? 0) * 1024
      }
    }
    // Size, resident, shared, in pages.
    let fields = (ProcFile.read("/proc/\(process)/statm") ?? [])
      .split(separator: UInt8(ascii: " "))
      .compactMap { Int(String(decoding: $0, as: UTF8.self)) }
    guard fields.count > 2 else { return 0 }
    return (fields[1] - fields[2]) * sysconf(Int32(_SC_PAGESIZE))
  }
}
