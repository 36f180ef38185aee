import FoundationEssentials
import JSON

/// Of a picture: how it is written, and of what.
package struct Screenshot: Sendable, Hashable {
  package enum Format: Sendable, Hashable {
    case png
    /// 0 to 100.
    case jpeg(quality: Int)
    case webP(quality: Int)
  }

  package enum Area: Sendable, Hashable {
    /// What would be on the screen.
    case viewport
    /// From top to bottom, so far as a picture can be that high.
    case page
    /// In pixels of the page, from its top left corner.
    case clip(x: Double, y: Double, width: Double, height: Double)
  }

  package var format = Format.png
  package var area = Area.viewport
  /// 0.5: half as wide, half as high.
  package var scale = 1.0

  package init(_ area: Area = .viewport, format: Format = .png, scale: Double = 1) {
    self.area = area
    self.format = format
    self.scale = scale
  }

  /// Chromium makes no larger ones.
  fileprivate static let maximumSide = 16_384.0
}

extension Page {
  /// A picture of the page: the bytes of a file.
  package func screenshot(
    _ screenshot: Screenshot = Screenshot(), timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> [UInt8] {
    var params: JSONValue = ["captureBeyondViewport": .bool(screenshot.area != .viewport)]
    switch screenshot.format {
    case .png: params["format"] = "png"
    case .jpeg(let quality):
      params["format"] = "jpeg"
      params["quality"] = .number(String(min(max(quality, 0), 100)))
    case .webP(let quality):
      params["format"] = "webp"
      params["quality"] = .number(String(min(max(quality, 0), 100)))
    }
    params["clip"] = try await clip(of: screenshot, timeout)
    return try await file("Page.captureScreenshot", params, timeout)
  }

  private func clip(
    of screenshot: Screenshot, _ timeout: Duration
  ) async throws(CDPError) -> JSONValue? {
    let (x, y, width, height): (Double, Double, Double, Double)
    switch screenshot.area {
    case .viewport where screenshot.scale == 1: return nil
    case .clip(let left, let top, let wide, let high):
      (x, y, width, height) = (left, top, wide, high)
    case .viewport:
      let metrics = try await call("Page.getLayoutMetrics", timeout: timeout)
      let viewport = metrics["cssVisualViewport"]
      (x, y) = (viewport?["pageX"]?.double ?? 0, viewport?["pageY"]?.double ?? 0)
      (width, height) = (
        viewport?["clientWidth"]?.double ?? 0, viewport?["clientHeight"]?.double ?? 0
      )
    case .page:
      let metrics = try await call("Page.getLayoutMetrics", timeout: timeout)
      let content = metrics["cssContentSize"]
      (x, y) = (0, 0)
      (width, height) = (content?["width"]?.double ?? 0, content?["height"]?.double ?? 0)
    }
    let limit = Screenshot.maximumSide / max(screenshot.scale, 0.01)
    return [
      "x": .number("\(x)"), "y": .number("\(y)"), "width": .number("\(min(max(width, 1), limit))"),
      "height": .number("\(min(max(height, 1), limit))"), "scale": .number("\(screenshot.scale)"),
    ]
  }

  /// The bytes that a command answers with.
  func file(
    _ method: String, _ params: JSONValue, _ timeout: Duration
  ) async throws(CDPError) -> [UInt8] {
    let reply = try await reply(to: method, params, timeout: timeout)
    // Base64 has nothing that JSON would escape but the slash, which it need not.
    guard let text = reply["data"]?.string, let data = Data(base64Encoded: text) else {
      throw CDPError(.malformed, "\(method): the result has no data")
    }
    return Array(data)
  }
}

extension JSONValue {
  fileprivate var double: Double? {
    if case .number(let text) = self { Double(text) } else { nil }
  }
}
