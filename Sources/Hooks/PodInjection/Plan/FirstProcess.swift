import JSON

/// Finds commands that take PID 1 for the application. Under a supervisor, they see the supervisor instead.
///
/// A signal to PID 1 is passed on, and its standard streams are the application's, so those uses are harmless.
enum FirstProcess {
  /// The files of `/proc/1` that are the same for all processes of a container.
  private static let sharedFiles = [
    "fd/0", "fd/1", "fd/2", "cgroup", "mount", "net", "ns", "root", "environ",
  ]
  /// Only so many bytes of each command are searched.
  private static let maximumBytes = 64 << 10

  /// Whether a container's command, or that of one of its probes or hooks, does so.
  static func isUsed(by plan: ContainerPlan) throws(JSONError) -> Bool {
    if isUsed(in: plan.command.chain.words + plan.command.arguments) { return true }
    for path in ContainerPatch.handlers {
      var handler: JSONNode? = plan.container.node
      for name in path { handler = try handler?.field(name) }
      if isUsed(in: try handler?.field("exec")?.strings("command") ?? []) { return true }
    }
    return false
  }

  /// - Parameter command: A program and its arguments, of which one may be a shell script.
  static func isUsed(in command: [String]) -> Bool {
    let script = command.joined(separator: " ").utf8.prefix(maximumBytes)
    // Each rule below needs this digit, and most commands lack it.
    guard script.contains(UInt8(ascii: "1")) else { return false }
    return script.split(whereSeparator: ";|&()`\n".utf8.contains).contains { statement in
      let words = statement.split(whereSeparator: " \t\"'[]".utf8.contains)
        .map { String(decoding: $0, as: UTF8.self) }
      return words.contains(where: readsOwnFile) || inspectsProcess(words) || comparesOwnPID(words)
    }
  }

  private static func readsOwnFile(_ word: String) -> Bool {
    guard let start = word.firstRange(of: "/proc/1/") else { return false }
    return !sharedFiles.contains(where: word[start.upperBound...].hasPrefix)
  }

  /// As in `ps -p 1`, `pgrep -P 1` or `jcmd 1 VM.uptime`.
  private static func inspectsProcess(_ words: [String]) -> Bool {
    let tools: Set = [
      "ps", "pgrep", "pkill", "lsof", "pmap", "jcmd", "jmap", "jstack", "jstat", "jattach",
    ]
    let arguments = words.drop { !tools.contains(String($0.split(separator: "/").last ?? "")) }
    return arguments.contains { ["1", "-p1", "-P1", "--pid=1"].contains($0) }
  }

  /// As in `[ $$ -eq 1 ]`. In a manifest, the kubelet's escape makes that `$$$$`.
  private static func comparesOwnPID(_ words: [String]) -> Bool {
    words.indices.dropLast(2).contains { index in
      let isComparison = ["=", "==", "!=", "-eq", "-ne"].contains(words[index + 1])
      return isComparison && ["$$", "$$$$"].contains(words[index]) && words[index + 2] == "1"
    }
  }
}
