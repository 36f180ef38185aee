import ExpositionFormats
import Testing

@Suite struct ConversionTests {
  @Test func textBecomesOpenMetrics() throws {
    let text = #"""
      # HELP a_total Some "a".
      # TYPE a_total counter
      a_total{b="c"} 1 1395066363123
      # TYPE plain counter
      plain 2
      # TYPE g gauge
      g NaN

      """#
    #expect(
      try rewrite(text, as: NegotiatedFormat(.openMetrics)) == #"""
        # HELP a Some \"a\".
        # TYPE a counter
        a_total{b="c"} 1 1395066363.123
        # TYPE plain unknown
        plain 2
        # TYPE g gauge
        g NaN
        # EOF

        """#)
  }

  @Test func openMetricsBecomesText() throws {
    let text = #"""
      # TYPE a counter
      # UNIT a seconds
      a_total{b="c"} 1 1395066363.123 # {t="x"} 1 2
      # EOF

      """#.replacing("# UNIT a seconds\n", with: "")
    #expect(
      try rewrite(text, .openMetrics, as: NegotiatedFormat(.text)) == #"""
        # TYPE a_total counter
        a_total{b="c"} 1 1395066363123

        """#)
  }

  @Test func truncatesTimestampsAsPrometheusDoes() throws {
    #expect(
      try rewrite("a 1 1395066363.1239\n# EOF\n", .openMetrics, as: NegotiatedFormat(.text))
        == "# TYPE a untyped\na 1 1395066363123\n")
  }

  @Test(arguments: [
    ("1", "1.0"), ("-0", "0.0"), (".50", "0.5"), ("0.0001", "0.0001"), ("0.00001", "1e-05"),
    ("999999", "999999.0"), ("1000000", "1e+06"), ("-1048576.5", "-1.0485765e+06"),
    ("12000000000", "1.2e+10"), ("1e21", "1e+21"), ("inf", "+Inf"), ("0x10", "0x10"), ("", ""),
  ])
  func normalizesBoundsAsPrometheus3Does(bound: String, normalized: String) throws {
    // Prometheus 3 takes `b` for a histogram, because no other type follows that of `a`.
    let text = "# TYPE a histogram\nb{le=\"\(bound)\"} 1\n"
    var output = NegotiatedFormat(.text)
    #expect(try rewrite(text, as: output) == "# TYPE b untyped\nb{le=\"\(bound)\"} 1\n")
    output.normalizesBounds = true
    #expect(try rewrite(text, as: output) == "# TYPE b untyped\nb{le=\"\(normalized)\"} 1\n")
  }

  @Test func extremeTimestampsArePreserved() throws {
    let text = "# TYPE a gauge\na 1 5000000000000000\n# EOF\n"
    #expect(
      try rewrite(text, .openMetrics, as: NegotiatedFormat(.text))
        == "# TYPE a gauge\na 1 5000000000000000000\n")
  }

  /// Prometheus would reject the whole response, including the other sources.
  @Test(arguments: ExpositionFormat.allCases)
  func negativeTimestampsAreOmittedFromText(format: ExpositionFormat) throws {
    let source = "# TYPE a gauge\na{b=\"1\"} 1 -3982045\na{b=\"2\"} 2 +5\na{b=\"3\"} 3\n"
    let bytes = try rewrite(Array(source.utf8), .text, as: NegotiatedFormat(format))
    #expect(
      String(decoding: try rewrite(bytes, format, as: NegotiatedFormat(.text)), as: UTF8.self)
        == "# TYPE a gauge\na{b=\"2\"} 2 5\na{b=\"3\"} 3\n")
    #expect(
      try rewrite(source, as: NegotiatedFormat(.openMetrics)).contains("a{b=\"1\"} 1 -3982.045\n"))
  }

  @Test func protobufBecomesText() throws {
    let bytes = try Fixture(name: "native.pb").bytes()
    let text = String(
      decoding: try rewrite(bytes, .protobuf, as: NegotiatedFormat(.text)), as: UTF8.self)
    #expect(
      text == #"""
        # HELP native_seconds A native histogram.
        # TYPE native_seconds histogram
        native_seconds_bucket{path="/x",le="+Inf"} 12
        native_seconds_sum{path="/x"} 3.5
        native_seconds_count{path="/x"} 12
        native_seconds_bucket{path="/y",le="0.5"} 1
        native_seconds_bucket{path="/y",le="+Inf"} 3
        native_seconds_sum{path="/y"} 1.5
        native_seconds_count{path="/y"} 3
        # HELP hits_total Hits.
        # TYPE hits_total counter
        hits_total{a="b"} 5 1700000000123
        # TYPE sum_seconds summary
        sum_seconds{quantile="0.5"} 1.25
        sum_seconds_sum 9.5
        sum_seconds_count 7
        # TYPE temp_celsius gauge
        temp_celsius{room="k\"\\\n"} -3.5
        # TYPE whatever untyped
        whatever 2

        """#)
  }

  @Test func protobufBecomesOpenMetrics() throws {
    let bytes = try Fixture(name: "native.pb").bytes()
    let text = String(
      decoding: try rewrite(
        bytes, .protobuf, as: NegotiatedFormat(.openMetrics, escaping: .allowUTF8)), as: UTF8.self)
    #expect(
      text.contains(
        #"""
        # TYPE hits counter
        hits_total{a="b"} 5 1700000000.123 # {trace_id="x"} 1

        """#))
    // Prometheus stores no series for the creation times of protobuf.
    #expect(!text.contains("_created"))
    #expect(text.contains("native_seconds_bucket{path=\"/y\",le=\"0.5\"} 1\n"))
    #expect(text.contains("# TYPE \"temp.celsius\" gauge\n{\"temp.celsius\",room="))
    #expect(text.hasSuffix("# EOF\n"))
  }

  @Test func nativeHistogramsStayAsTheyAre() throws {
    let output = NegotiatedFormat(.protobuf, escaping: .allowUTF8)
    // The field with the unit is removed, because the name `temp.celsius` does not end in `_celsius`.
    let original = try Fixture(name: "native.pb").bytes()
    #expect(try rewrite(original, .protobuf, as: output).count == original.count - 9)
    let bytes = original.replacing(Array("temp.".utf8), with: Array("temp_".utf8))
    #expect(try rewrite(bytes, .protobuf, as: output) == bytes)
    // The label's message is added to each metric, and only that.
    let label = SeriesLabel("merger_url", "u")
    let labelled = try rewrite(bytes, .protobuf, as: output, label: label)
    let added = 4 + "merger_url".count + 1 + 2
    #expect(labelled.count >= bytes.count + 6 * added)
    #expect(labelled.count <= bytes.count + 6 * (added + 2) + 5 * 2)
  }

  @Test(arguments: [
    (EscapingScheme.underscores, "my_dotted_metric", "gr__e"),
    (.dots, "my_dot_dotted_dot_metric", "gr____e"),
    (.values, "U__my_2e_dotted_2e_metric", "U__gr_f6__df_e"),
    (.allowUTF8, "my.dotted.metric", "größe"),
  ])
  func escapesNames(scheme: EscapingScheme, metric: String, label: String) {
    #expect(scheme.escape(metric: "my.dotted.metric") == metric)
    #expect(scheme.escape(label: "größe") == label)
    #expect(scheme.escape(metric: "plain_name:sum") == "plain_name:sum")
  }

  @Test func collidingEscapedLabelsAreMadeUnique() throws {
    let text = #"{"m.x","a.b"="1","a_b"="2","a-b"="3"} 1"# + "\n"
    #expect(
      try rewrite(text, as: NegotiatedFormat(.text)) == #"""
        # TYPE m_x untyped
        m_x{a_b="1",exported_a_b="2",exported_exported_a_b="3"} 1

        """#)
  }
}
