import Core
import LLMProtocols

/// Decides whether the label of a code block makes a front end draw or run the code, which can load anything.
enum CodeLanguage {
  /// The label for code that a front end would otherwise preview.
  static let neutral = "text"

  private static let displayed = names(
    """
    apache bash bat c c# c++ cfg clojure cmake cmd conf console cpp cs csharp csv curl dart diff docker \
    dockerfile dotenv elixir env erlang fish gitconfig go golang gradle graphql groovy haskell hcl http ini java \
    json json5 jsonc jsx julia kotlin latex log lua makefile markdown matlab md nginx nix objc ocaml output perl \
    php plaintext powershell properties proto protobuf ps1 pwsh py pycon python r rb rs ruby rust scala sh shell \
    shell-session sql swift terraform text toml ts tsx txt typescript yaml yml zig zsh
    """)
  private static let previewed = names(
    """
    abc chart css dot echarts geojson graphviz htm html infographic javascript js markmap mermaid mjs plantuml \
    plotly puml react svg topojson vega vegalite vue xhtml xml
    """)
  /// Whatever gives a Mermaid flowchart or sequence diagram settings, styles, images or HTML has one of these.
  private static let mermaidEmbeds = [
    "@", "%", "\\", "#", "$", "`", "!", "//", "url", "style", "classdef", "properties", "details",
    "ﬂ",
  ]

  /// Whether a front end loads nothing for `code` with this label.
  static func isHarmless(_ label: String, for code: String) -> Bool {
    let name = label.lowercased()
    if name.isEmpty || displayed.contains(name) { return true }
    let code = PageEdits.withoutCitations(code).lowercased()
    if name == "mermaid" { return isPlainDiagram(code) }
    if name == "xml" { return !code.containsBytes(of: "svg") }
    // Another front end may know this language, so the code must have no URL and no HTML.
    return name.utf8.allSatisfy { $0.isAlphanumeric(or: "+#._-") }
      && !beginsWithPreviewed(Array(name.unicodeScalars)[...])
      && !["//", "<"].contains(where: code.containsBytes)
  }

  /// Whether the first word of the text is a language that front ends preview.
  static func beginsWithPreviewed(_ text: Markup.Text) -> Bool {
    let word = text.drop { !$0.isASCIILetter }.prefix(while: \.isASCIILetter)
    return previewed.contains(String(String.UnicodeScalarView(word)).lowercased())
  }

  private static func isPlainDiagram(_ code: String) -> Bool {
    let text = ["<br>", "<br/>", "<--", "<-.", "<==", " & "].reduce(code) {
      $0.replacing($1, with: " ")
    }
    return ["flowchart ", "graph ", "sequencediagram"].contains(where: text.hasPrefix)
      && !(mermaidEmbeds + ["<", "&"]).contains(where: text.containsBytes)
  }

  private static func names(_ list: String) -> Set<String> {
    Set(list.split(separator: " ").map(String.init))
  }
}
