import JSON

/// The JSON format of two annotations: `image-commands`, in which users state what images run, and
/// `resolved-commands`, in which the webhook records the commands that it filled in.
///
/// ```json
/// {"app":{"entrypoint":["/entrypoint.sh"],"cmd":["nginx"],"stopSignal":"SIGQUIT"}}
/// ```
///
/// A record of a registry look-up also has `image`. Otherwise `pinnedImage` is empty.
enum ImageCommands {
  /// Returns the commands by container name, or `nil` if `text` is malformed.
  static func parse(_ text: String, allowsImage: Bool) -> [String: ImageCommand]? {
    guard let root = try? JSONDocument(parsing: Array(text.utf8)).root, root.isObject else {
      return nil
    }
    var commands: [String: ImageCommand] = [:]
    for (name, entry) in root.members {
      guard let command = command(entry, allowsImage: allowsImage),
        commands.updateValue(command, forKey: name) == nil
      else { return nil }
    }
    return commands
  }

  private static func command(_ entry: JSONNode, allowsImage: Bool) -> ImageCommand? {
    guard entry.isObject else { return nil }
    var command = ImageCommand(entrypoint: [], arguments: [], stopSignal: nil, pinnedImage: "")
    // `docker inspect` prints `null` for a missing ENTRYPOINT or CMD.
    for (key, value) in entry.members where !value.isNull {
      switch (key, words(value), value.string) {
      case ("entrypoint", let words?, _): command.entrypoint = words
      case ("cmd", let words?, _): command.arguments = words
      case ("stopSignal", _, let signal?): command.stopSignal = signal
      case ("image", _, let image?) where allowsImage: command.pinnedImage = image
      default: return nil
      }
    }
    return command
  }

  /// An array of strings that can be process arguments.
  private static func words(_ node: JSONNode) -> [String]? {
    let elements = node.elements
    let words = elements.compactMap(\.string).filter { !$0.utf8.contains(0) }
    return node.isArray && words.count == elements.count ? words : nil
  }

  /// The text has no white space, because the ValidatingAdmissionPolicy searches it for `"NAME":{`.
  static func encode(_ commands: [(name: String, command: ImageCommand)]) -> String {
    var writer = JSONWriter()
    writer.object { root in
      for (name, command) in commands {
        root.object(name) { entry in
          entry.array("entrypoint") { $0.strings(command.entrypoint) }
          entry.array("cmd") { $0.strings(command.arguments) }
          if let signal = command.stopSignal { entry.field("stopSignal", signal) }
          if !command.pinnedImage.isEmpty { entry.field("image", command.pinnedImage) }
        }
      }
    }
    return writer.string
  }
}

extension JSONWriter {
  /// Writes elements of an array that is already open.
  mutating func strings(_ values: [String]) {
    for value in values { string(value) }
  }
}
