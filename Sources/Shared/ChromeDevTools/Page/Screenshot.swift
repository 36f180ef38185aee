import JSON

/// The format, area and scale of a screenshot.
package struct Screenshot: Sendable, Hashable {
  package enum Format: Sendable, Hashable {
    case png
    /// The quality ranges from 0 to 100.
    case jpeg(quality: Int)
    case webP(quality: Int)
  }

  package enum Area: Sendable, Hashable {
    /// The visible part of the page.
    case viewport
    /// The whole page, up to Chromium's size limit.
    case page
    /// A rectangle in CSS pixels, from the page's top left corner.
    case clip(x: Double, y: Double, width: Double, height: Double)
  }

  package var format = Format.png
  package var area = Area.viewport
  /// The factor applied to width and height.
  package var scale = 1.0

  package init(_ area: Area = .viewport, format: Format = .png, scale: Double = 1) {
    self.area = area
    self.format = format
    self.scale = scale
  }

  /// Chromium's limit on width and height, in pixels.
  private static let maximumSide = 16_384.0

  /// Whether the clip rectangle depends on the result of `Page.getLayoutMetrics`.
  var needsLayoutMetrics: Bool { area == .page || (area == .viewport && scale != 1) }

  /// Returns the parameters of `Page.captureScreenshot`.
  func parameters(layoutMetrics: JSONValue?) -> JSONValue {
    var params: JSONValue = ["captureBeyondViewport": .bool(area != .viewport)]
    let (name, quality): (String, Int?) =
      switch format {
      case .png: ("png", nil)
      case .jpeg(let quality): ("jpeg", quality)
      case .webP(let quality): ("webp", quality)
      }
    params["format"] = .string(name)
    if let quality { params["quality"] = .number(String(min(max(quality, 0), 100))) }
    params["clip"] = clip(layoutMetrics)
    return params
  }

  private func clip(_ metrics: JSONValue?) -> JSONValue? {
    func viewport(_ name: String) -> Double { metrics?["cssVisualViewport"]?[name]?.double ?? 0 }
    func content(_ name: String) -> Double { metrics?["cssContentSize"]?[name]?.double ?? 0 }
    if area == .viewport, scale == 1 { return nil }
    let (x, y, width, height): (Double, Double, Double, Double) =
      switch area {
      case .clip(let x, let y, let width, let height): (x, y, width, height)
      case .page: (0, 0, content("width"), content("height"))
      case .viewport:
        (viewport("pageX"), viewport("pageY"), viewport("clientWidth"), viewport("clientHeight"))
      }
    let limit = Self.maximumSide / max(scale, 0.01)
    return [
      "x": .number("\(x)"), "y": .number("\(y)"), "width": .number("\(min(max(width, 1), limit))"),
      "height": .number("\(min(max(height, 1), limit))"), "scale": .number("\(scale)"),
    ]
  }
}

extension JSONValue {
  var double: Double? {
    if case .number(let text) = self { Double(text) } else { nil }
  }
}
