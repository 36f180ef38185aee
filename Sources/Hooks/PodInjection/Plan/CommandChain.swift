import GrantFile
import PodContract

/// A container's command, or that of an exec probe or hook, split into the supervisor invocations
/// that hooks put in front of it and the rest.
///
/// A *wrapper* is one such invocation: `DIRECTORY/pod-supervisor run|exec [--option value]… --`.
struct CommandChain {
  /// The leading wrappers of other hooks, outermost first.
  private(set) var otherWrappers: [[String]] = []
  /// The rest of the command, without this hook's wrapper.
  var words: [String]
  /// Whether the command contained this hook's wrapper.
  let wasWrapped: Bool

  private static let programSuffix = "/" + SupervisorDirectory.programName

  /// - Parameter program: The path of this hook's supervisor.
  init(_ command: [String], program: String) {
    let stripped = Self.removingWrappers(of: program, from: command)
    wasWrapped = stripped.count != command.count
    var rest = stripped[...]
    while let first = rest.first, first.hasPrefix(HookIdentity.grantRoot),
      first.hasSuffix(Self.programSuffix), let end = Self.endOfWrapper(in: rest)
    {
      otherWrappers.append(Array(rest[..<end]))
      rest = rest[end...]
    }
    words = Array(rest)
  }

  /// Removes a supervisor's wrappers at any position, because another webhook may have put its own
  /// program in front of them or moved them to `args`.
  static func removingWrappers(of program: String, from command: [String]) -> [String] {
    guard command.contains(program) else { return command }
    var kept: [String] = []
    var rest = command[...]
    while let word = rest.first {
      if word == program, let end = endOfWrapper(in: rest) {
        rest = rest[end...]
      } else {
        kept.append(rest.removeFirst())
      }
    }
    return kept
  }

  /// The index after the `--` of the wrapper with which `words` starts.
  private static func endOfWrapper(in words: ArraySlice<String>) -> Int? {
    guard let mode = words.dropFirst().first, mode == "run" || mode == "exec" else { return nil }
    var index = words.startIndex + 2
    while index < words.endIndex, words[index].hasPrefix("--") {
      if words[index] == "--" { return index + 1 }
      index += 2
    }
    return nil
  }

  /// The command without this hook's wrapper.
  var unwrapped: [String] { otherWrappers.joined() + words }

  /// The command with `wrapper` inserted.
  ///
  /// Wrappers are sorted by path, so the result does not depend on the order in which the API
  /// server calls the webhooks. A container and its exec probes must nest in the same order.
  ///
  /// - Parameter outerPrograms: The supervisors of other hooks in this Pod that sort before this
  ///   one.
  func wrapped(in wrapper: [String], inside outerPrograms: Set<String>) -> [String] {
    var wrappers = otherWrappers
    wrappers.insert(wrapper, at: wrappers.prefix { outerPrograms.contains($0[0]) }.count)
    return wrappers.joined() + words
  }
}

extension [String] {
  /// The word after the first occurrence of `option`.
  func value(after option: String) -> String? {
    drop { $0 != option }.dropFirst().first
  }
}
