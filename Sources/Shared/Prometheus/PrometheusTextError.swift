/// An invalid metric or label name.
package struct PrometheusTextError: Error, Hashable, CustomStringConvertible {
  package enum Code: Hashable, Sendable {
    /// A metric name must match `[a-zA-Z_:][a-zA-Z0-9_:]*`.
    case invalidMetricName
    /// A label name must match `[a-zA-Z_][a-zA-Z0-9_]*`.
    case invalidLabelName
  }

  package let code: Code

  /// The rejected name.
  package let text: String

  package var description: String {
    switch code {
    case .invalidMetricName:
      "'\(text)' is not a metric name: use letters, digits, '_' and ':', and do not start with a digit"
    case .invalidLabelName:
      "'\(text)' is not a label name: use letters, digits and '_', and do not start with a digit"
    }
  }
}
