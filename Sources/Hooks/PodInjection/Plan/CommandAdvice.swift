/// Writes the lines that a user must add to a Pod whose commands are unknown.
struct CommandAdvice {
  /// The name of the `image-commands` annotation.
  let annotation: String
  /// The annotation's current entries, which the new value must keep.
  let annotated: [String: ImageCommand]
  /// The containers whose command is unknown.
  let containers: [ContainerPlan]

  /// One instruction per line. Each becomes a warning, so it must make sense alone.
  var lines: [String] {
    let shown = containers.prefix(3)
    let commands = shown.map {
      // A container's `args` replace `CMD`.
      let words = $0.command.arguments.isEmpty ? "<Entrypoint followed by Cmd>" : "<Entrypoint>"
      return "add to container \($0.container.name):  command: \(words)"
    }
    let images = Set(shown.map { Self.shellWord($0.command.image) }).sorted()
    return commands + [
      "or add to the Pod's annotations:  \(annotation): '\(value.replacing("'", with: "''"))'",
      "to print <Entrypoint> and <Cmd>:  docker image inspect --format "
        + "'{{json .Config.Entrypoint}} {{json .Config.Cmd}}' \(images.joined(separator: " "))",
    ]
  }

  /// The annotation's value. It is invalid until its placeholders are replaced.
  private var value: String {
    let existing = ImageCommands.encode(annotated.sorted { $0.key < $1.key }.map { ($0, $1) })
    let added = containers.map {
      #""\#($0.container.name)":{"entrypoint":<Entrypoint>,"cmd":<Cmd>}"#
    }
    let entries = annotated.isEmpty ? added : [String(existing.dropFirst().dropLast())] + added
    return "{\(entries.joined(separator: ","))}"
  }

  /// Someone other than the Pod's author may paste the line into a shell.
  private static func shellWord(_ image: String) -> String {
    let isPlain = image.allSatisfy {
      $0.isASCII && ($0.isLetter || $0.isNumber || "._:/@-".contains($0))
    }
    return isPlain && !image.hasPrefix("-") ? image : "IMAGE"
  }
}
