extension OperatorPage {
  /// A bar of now, and a chart of the time before.
  func write(_ usage: Usage, to html: inout HTMLWriter) {
    let length = usage.length ?? 0
    html.element("p") { html in
      html.element("b", Wording.count(usage.inUse))
      html.text(length > 0 ? " of \(Wording.count(length, "permit", "permits"))" : " permits")
    }
    let known = usage.history.compactMap(\.self)
    guard let most = known.max(), known.count > 1 else { return }
    let top = max(most, length, 1)
    html.element(
      "svg",
      [
        "viewBox": "0 0 \(usage.history.count) 32", "preserveAspectRatio": "none", "role": "img",
        "aria-label": "In the last hour at most \(Wording.count(most)) in use.",
      ]
    ) { html in
      html.open("path", ["class": "used", "d": Self.area(usage.history, top: top)])
      html.markup("</path>")
      if length > 0 {
        let height = Self.height(length, top: top)
        html.open("path", ["class": "length", "d": "M0 \(height)H\(usage.history.count)"])
        html.markup("</path>")
      }
    }
  }

  /// Steps of one unit each; what is not known stays empty.
  private static func area(_ history: [Int?], top: Int) -> String {
    history.enumerated().reduce(into: "") { path, sample in
      guard let value = sample.element, value > 0 else { return }
      path += "M\(sample.offset) 32V\(height(value, top: top))h1V32z"
    }
  }

  /// From above, in a box of 32 with a margin for the line.
  private static func height(_ value: Int, top: Int) -> Int { 31 - 29 * min(value, top) / top }
}
