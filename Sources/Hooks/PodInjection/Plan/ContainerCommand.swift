import JSON
import PodContract

/// What one container runs, without this hook's earlier changes.
///
/// See https://kubernetes.io/docs/tasks/inject-data-application/define-command-argument-container/.
struct ContainerCommand {
  private(set) var chain: CommandChain
  /// The container's `args`, without this hook's wrapper.
  let arguments: [String]
  /// The container's `image`, pinned to a digest after a look-up.
  private(set) var image: String
  /// The image configuration or annotation that the command came from; `nil` if it is the user's.
  private(set) var source: ImageCommand?
  /// Whether the whole command came from `source` in an earlier admission.
  private let wasResolved: Bool

  /// Init systems that refuse to run under another process: s6-overlay and systemd.
  private static let initSystems: Set = [
    "/init", "/sbin/init", "/usr/sbin/init", "/lib/systemd/systemd", "/usr/lib/systemd/systemd",
  ]

  /// - Parameters:
  ///   - program: The path of this hook's supervisor.
  ///   - record: The container's entry in the `resolved-commands` annotation.
  init(_ container: JSONNode, program: String, record: ImageCommand?) throws(JSONError) {
    let chain = CommandChain(try container.strings("command"), program: program)
    let givenArguments = try container.strings("args")
    arguments = CommandChain.removingWrappers(of: program, from: givenArguments)
    image = try container.field("image")?.string ?? ""
    // Without the wrapper, the user has replaced the command since the record was written.
    let source = chain.wasWrapped || arguments.count != givenArguments.count ? record : nil
    wasResolved = [true, false].contains { source?.words(hasArguments: $0) == chain.words }
    self.source = source
    self.chain = chain
  }

  /// Whether the command has to come from the image or the annotation.
  var needsResolution: Bool { wasResolved || (chain.words.isEmpty && chain.otherWrappers.isEmpty) }

  /// The result of an earlier look-up, if the image still has the same digest. Its name may differ,
  /// because other webhooks redirect images to mirrors.
  var earlierLookup: ImageCommand? {
    guard var source, let separator = source.pinnedImage.lastIndex(of: "@"),
      image.hasSuffix(source.pinnedImage[separator...])
    else { return nil }
    source.pinnedImage = image
    return source
  }

  mutating func resolve(with source: ImageCommand) {
    self.source = source
    chain.words = source.words(hasArguments: !arguments.isEmpty)
    if !source.pinnedImage.isEmpty { image = source.pinnedImage }
  }

  /// Gives the image the digest that an earlier Pod has run.
  ///
  /// - Parameter record: What a look-up has found for that Pod. It becomes ``earlierLookup``.
  mutating func pin(to digest: Substring, record: ImageCommand?) {
    image += "@\(digest)"
    if needsResolution { source = record }
  }

  /// The program that the container runs; `nil` if the command is empty.
  var program: String? { chain.words.first ?? arguments.first }

  /// The init system that is the program, or that a script in the command ends by executing.
  var initSystem: String? {
    if let program, Self.initSystems.contains(program) { return program }
    let words = (arguments.last ?? chain.words.last ?? "").split(whereSeparator: \.isWhitespace)
    guard let index = words.lastIndex(of: "exec"), let name = words.dropFirst(index + 1).first
    else { return nil }
    return Self.initSystems.first { $0 == name }
  }

  /// The `command` if this hook does not supervise the container; empty to use the image's.
  var unsupervised: [String] {
    needsResolution && chain.otherWrappers.isEmpty ? [] : chain.unwrapped
  }

  /// The image's stop signal, which another hook may have looked up.
  var stopSignal: String? {
    source?.stopSignal ?? chain.otherWrappers.compactMap { $0.value(after: "--stop-signal") }.first
  }
}

extension ImageCommand {
  /// The equivalent `command`. A container's `args` replace `CMD`.
  fileprivate func words(hasArguments: Bool) -> [String] {
    // `ENTRYPOINT [""]` resets the entry point of a base image.
    ((entrypoint == [""] ? [] : entrypoint) + (hasArguments ? [] : arguments))
      .map(\.escapingDollars)
  }
}
