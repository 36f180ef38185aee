import JSON

/// How a page is printed; lengths in inches.
package struct PrintLayout: Sendable {
  package var isLandscape = false
  package var printsBackground = true
  package var paper = (width: 8.27, height: 11.69)
  package var margin = 0.4
  package var scale = 1.0
  /// `1-5, 8`; all if empty.
  package var pages = ""

  package init() {}
}

extension Page {
  /// The page as it would be printed: the bytes of a PDF file.
  package func pdf(
    _ layout: PrintLayout = PrintLayout(), timeout: Duration = .seconds(60)
  ) async throws(CDPError) -> [UInt8] {
    let margin = JSONValue.number("\(layout.margin)")
    return try await file(
      "Page.printToPDF",
      [
        "landscape": .bool(layout.isLandscape), "printBackground": .bool(layout.printsBackground),
        "paperWidth": .number("\(layout.paper.width)"),
        "paperHeight": .number("\(layout.paper.height)"), "scale": .number("\(layout.scale)"),
        "marginTop": margin, "marginBottom": margin, "marginLeft": margin, "marginRight": margin,
        "pageRanges": .string(layout.pages),
      ], timeout)
  }
}
