import StatusPage

/// Draws the status page's charts as SVG, on one time axis that ends now.
///
/// Times are Unix time in seconds. A chart's background is hatched, and is covered only where this
/// replica has data.
struct Timeline {
  /// The length of the time axis. The raw value is that of the `window` query parameter.
  enum Window: String, CaseIterable, Sendable {
    case fiveMinutes = "5m"
    case hour = "1h"
    case day = "24h"

    var seconds: Int {
      switch self {
      case .fiveMinutes: 300
      case .hour: 3600
      case .day: 86_400
      }
    }

    /// The number of intervals between the axis labels.
    var divisions: Int { self == .fiveMinutes ? 5 : 4 }
    var label: String { self == .day ? "24 h" : HumanFormat.time(seconds) }
  }

  let window: Window
  let now: Int
  /// The periods in which this replica read the store.
  let observed: [ClosedRange<Int>]

  /// The size of a chart in SVG units. CSS stretches it to its table cell.
  private static let size = (width: 1000, height: 32)
  /// Keeps a short hold visible.
  private static let minimumBarWidth = 4

  /// Writes the labels of the time axis.
  func writeAxis(to html: inout HTMLWriter) {
    html.element("svg", ["class": "axis", "aria-hidden": "true"]) { html in
      for tick in 0...window.divisions {
        let age = window.seconds - window.seconds * tick / window.divisions
        let label =
          age == 0 ? "now" : age < 3600 ? "−\(age / 60)m" : "−\(age / 3600)h"
        html.element("text", ["x": "\(100 * tick / window.divisions)%", "y": "12"], label)
      }
    }
  }

  /// Writes one Pod's bar. It is pale where this replica did not read the store.
  ///
  /// - Parameter period: `nil` if it is unknown when the Pod began to hold or wait.
  func writeBar(_ period: ClosedRange<Int>?, to html: inout HTMLWriter) {
    let label = period.map {
      "From \(HumanFormat.timestamp($0.lowerBound)) to \(HumanFormat.timestamp($0.upperBound))"
    }
    writeChart(label ?? "The start is unknown.", known: observed, to: &html) { html in
      guard let period else { return }
      Self.path("bar pale", bar(period), &html)
      let seen = observed.filter { $0.overlaps(period) }.map { bar($0.clamped(to: period)) }
      Self.path("bar", seen.joined(), &html)
    }
  }

  private func bar(_ period: ClosedRange<Int>) -> String {
    let end = max(x(period.upperBound), Self.minimumBarWidth)
    let start = min(x(period.lowerBound), end - Self.minimumBarWidth)
    return "M\(start) 8H\(end)V24H\(start)z"
  }

  /// Writes the chart of a semaphore's permits in use, with its limit as a dashed line.
  func writeUsage(_ usage: OperatorPage.Usage, to html: inout HTMLWriter) {
    let step = Int(PermitHistory.stepDuration.components.seconds)
    var samples: [(period: ClosedRange<Int>, value: Int)] = []
    for (index, value) in usage.history.enumerated() {
      let end = now - usage.stepAge + step - (usage.history.count - 1 - index) * step
      // The current step has no sample during its first seconds.
      guard let value = value ?? (end > now ? usage.inUse : nil), x(end) > 0 else { continue }
      if let last = samples.last, last.value == value, last.period.upperBound == end - step {
        samples[samples.count - 1].period = last.period.lowerBound...end
      } else {
        samples.append(((end - step)...end, value))
      }
    }
    let peak = samples.map(\.value).max()
    let maximum = max(peak ?? 0, usage.length ?? 0, 1)
    // Leave a margin at the top for the limit line.
    func y(_ value: Int) -> Int { Self.size.height - (Self.size.height - 3) * value / maximum }
    let label = peak.map { "Peak: \(HumanFormat.count($0, "permit", "permits")) in use" }
    writeChart(label ?? "No data", known: samples.map(\.period), to: &html) { html in
      Self.path("used", samples.map { column($0.period, top: y($0.value)) }.joined(), &html)
      if let length = usage.length { Self.path("limit", "M0 \(y(length))H\(x(now))", &html) }
    }
  }

  private func writeChart(
    _ label: String, known: [ClosedRange<Int>], to html: inout HTMLWriter,
    _ content: (inout HTMLWriter) -> Void
  ) {
    let (width, height) = Self.size
    html.element(
      "svg",
      [
        "class": "chart", "viewBox": "0 0 \(width) \(height)", "preserveAspectRatio": "none",
        "role": "img",
      ]
    ) { html in
      html.element("title", label)
      let visible = known.filter { x($0.upperBound) > 0 }
      Self.path("known", visible.map { column($0, top: 0) }.joined(), &html)
      let ticks = (0...window.divisions).map { "M\(width * $0 / window.divisions) 0V\(height)" }
      Self.path("grid", ticks.joined(), &html)
      content(&html)
    }
  }

  private func column(_ period: ClosedRange<Int>, top: Int) -> String {
    "M\(x(period.lowerBound)) \(Self.size.height)V\(top)H\(x(period.upperBound))V\(Self.size.height)z"
  }

  /// The position of `time`, limited to the chart.
  private func x(_ time: Int) -> Int {
    Self.size.width - Self.size.width * min(max(now - time, 0), window.seconds) / window.seconds
  }

  private static func path(_ name: String, _ shape: String, _ html: inout HTMLWriter) {
    html.element("path", ["class": name, "d": shape], "")
  }
}
