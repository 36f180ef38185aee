import Core

/// What a list has to choose from.
struct Choices {
  private static let maximumOptions = 30
  private static let maximumOptionBytes = 200

  /// What is written in front.
  let name: String
  let states: String
  private var options: [[UInt8]] = []
  private var selected: Int?

  init(name: String, states: String) {
    self.name = name
    self.states = states
  }

  mutating func beginOption(isSelected: Bool) {
    guard options.count <= Self.maximumOptions else { return }
    options.append([])
    if isSelected { selected = options.count - 1 }
  }

  mutating func add(_ text: ArraySlice<UInt8>) {
    guard let last = options.indices.last, last < Self.maximumOptions else { return }
    options[last] += text.prefix(Self.maximumOptionBytes - options[last].count)
  }

  var text: String {
    var names = options.map { "\"\(CharacterReference.decoding($0[...]).onOneLine)\"" }
    let value = names.isEmpty ? "" : " = \(names[selected ?? 0])"
    if names.count > Self.maximumOptions { names[names.count - 1] = "…" }
    let all = names.isEmpty ? "" : " of " + names.joined(separator: ", ")
    return "[combobox\(name)\(value)\(all)\(states)]"
  }
}

extension PageWriter {
  private static let maximumNameBytes = 400
  private static let maximumValueBytes = 2000

  /// Writes what has no text in it.
  mutating func write(_ element: HTMLElement) {
    switch element.tag {
    case .img:
      let name = (element[.alt] ?? element[.ariaLabel] ?? "").onOneLine
      writePicture("image", name)
    case .svg, .canvas: writePicture("image", (element[.ariaLabel] ?? "").onOneLine)
    case .video, .audio:
      writePicture("\(element.tag)", (element[.ariaLabel] ?? element[.title] ?? "").onOneLine)
    case .math:
      if let formula = element[.alttext], !formula.isEmpty { write(item: formula.onOneLine) }
    case .iframe, .frame: writeFrame(element)
    case .input: write(item: input(element))
    case .textarea:
      let content = element.content.map { page[$0.prefix(Self.maximumValueBytes)] } ?? []
      write(item: control("textbox", element, value: CharacterReference.decoding(content)))
    case .select: choices = Choices(name: name(of: element), states: states(of: element))
    case .option: choices?.beginOption(isSelected: element.has(.selected))
    default: break
    }
  }

  mutating func endChoices() {
    let text = choices?.text
    choices = nil
    if let text { write(item: text) }
  }

  /// In a link or a button it is their name.
  private mutating func writePicture(_ kind: String, _ name: String) {
    guard !name.isEmpty else { return }
    let short = name.prefix(bytes: Self.maximumNameBytes)
    if brackets.contains(where: \.isItem) {
      begin(with: UInt8(ascii: "a"))
      lines.write(short.utf8)
    } else {
      write(item: "[\(kind) \"\(short)\"]")
    }
  }

  /// Those without a name are there for other things than reading.
  private mutating func writeFrame(_ element: HTMLElement) {
    let name = (element[.title] ?? (element.tag == .frame ? element[.name] : nil) ?? "").onOneLine
    guard !name.isEmpty, let target = element[.src].flatMap({ links.target(of: $0) }) else {
      return
    }
    breakLine()
    write(item: "[frame \"\(name)\"](\(target))")
    breakLine()
  }

  private func input(_ element: HTMLElement) -> String {
    let type = element.word(.type)
    let value = element[.value] ?? ""
    switch type {
    case "hidden": return ""
    case "submit", "reset", "button", "image":
      let name = (value.isEmpty ? element[.alt] ?? element[.ariaLabel] ?? type : value).onOneLine
      return "[button \"\(name)\"\(states(of: element))]"
    case "checkbox", "radio", "file", "color": return control(type, element)
    case "password": return control("textbox", element)
    case "range": return control("slider", element, value: value)
    case "number": return control("spinbutton", element, value: value)
    case "search": return control("searchbox", element, value: value)
    default: return control("textbox", element, value: value)
    }
  }

  func control(_ kind: String, _ element: HTMLElement, value: String = "") -> String {
    let value = value.prefix(bytes: Self.maximumValueBytes).replacing("\n", with: "\\n")
    return "[\(kind)\(name(of: element))\(value.isEmpty ? "" : " = \"\(value)\"")"
      + "\(states(of: element))]"
  }

  /// With a blank in front. What stands beside a field is text already.
  private func name(of element: HTMLElement) -> String {
    let name = element[.ariaLabel] ?? element[.placeholder] ?? element[.title] ?? ""
    return name.isEmpty ? "" : " \"\(name.onOneLine.prefix(bytes: Self.maximumNameBytes))\""
  }

  func states(of element: HTMLElement) -> String {
    var states = ""
    if element.has(.checked) { states += " checked" }
    if element.has(.disabled) { states += " disabled" }
    if element.has(.readonly) { states += " readonly" }
    if element.has(.required) { states += " required" }
    return states
  }
}
