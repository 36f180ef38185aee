import ExpositionFormats
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@Suite struct MergerSourceFailureTests {
  private typealias Script = ScriptedSource.Script

  /// A gzip bomb: 20 MB of zeros in 20 kB.
  private func zeros() async throws -> [UInt8] {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("bomb")
      let process = try await processes.start(
        LocalProcess.Command(
          name: "gzip", executable: "/bin/sh",
          arguments: ["-c", "head -c 20000000 /dev/zero | gzip -9 > \(directory)/bomb"]))
      #expect(try await process.waitForExit() == .exited(0))
      return try SmallTestFile.read(directory + "/bomb")
    }
  }

  @Test func aBrokenSourceNeverTakesTheOthersDown() async throws {
    let good = "# TYPE good gauge\ngood{a=\"b\"} 1\n"
    let scripts: [(Script, String?)] = [
      (.response(good), nil),
      (.response(Array(good.utf8), length: 500_000), "connection"),
      (.response(Array(good.utf8), status: "500 Internal Server Error"), "status"),
      (
        .response(Array("<html><body>a page</body></html>".utf8), type: "text/html"), "syntax"
      ),
      (.response(try await zeros(), more: "content-encoding: gzip\r\n"), "too_large"),
      (.response(Array(good.utf8), more: "content-encoding: gzip\r\n"), "encoding"),
      (.response(Array(good.utf8), more: "content-encoding: br\r\n"), "encoding"),
      (.response([], length: 999_999_999_999), "too_large"),
      (Script(bytes: Array("no HTTP at all\r\n\r\n".utf8)), "connection"),
      (Script(bytes: []), "connection"),
      (.response(Array(good.utf8), type: "application/openmetrics-text"), "syntax"),
      (.response(Array(good.utf8), type: "application/vnd.google.protobuf"), "syntax"),
      (.response("good{c=\"d\"} 2\n"), nil),
    ]
    try await ScriptedSource.with(scripts.map(\.0)) { urls in
      try await withLocalProcesses { processes in
        let limit = ["--max-body-bytes", "1000000"]
        let closed = "http://127.0.0.1:\(try FreePort.next())/metrics"
        let merger = try await RunningMerger.start(
          (urls + [closed, "file:/nonexistent", "unix:/nonexistent"]).flatMap { ["--url", $0] }
            + limit,
          in: processes)
        let response = try await merger.get()
        #expect(response.status == 200)
        _ = try Exposition(parsing: response.bytes, format: .text)
        let expected =
          zip(urls, scripts.map(\.1))
          + [
            (closed, "connection"), ("file:/nonexistent", "file"),
            ("unix:/nonexistent:/metrics", "connection"),
          ]
        for (url, reason) in expected {
          let label = "merger_url=\"\(url)\""
          let up = "exporter_merger_source_up{\(label)} \(reason == nil ? 1 : 0)\n"
          #expect(response.text.contains(up), "\(label) \(merger.process.output)")
          guard let reason else { continue }
          #expect(
            response.text.contains(
              "exporter_merger_source_scrape_errors_total{\(label),reason=\"\(reason)\"} 1\n"),
            "\(reason) \(merger.process.output)")
        }
        #expect(response.text.contains("good{merger_url=\"\(urls[0])\",a=\"b\"} 1\n"))
        #expect(response.text.contains("good{merger_url=\"\(urls[12])\",c=\"d\"} 2\n"))
        // The log names the line.
        try await merger.process.line(containing: "line 1: expected the name")
      }
    }
  }

  @Test func hangingSourcesDoNotDelayOthersOnTheirHost() async throws {
    let endless = Script(
      bytes: Array("HTTP/1.1 200 OK\r\ncontent-length: 9999999\r\n\r\ngood 1\n".utf8),
      drip: .milliseconds(50))
    let hanging = (0..<20).map { _ in Script(bytes: [], closes: false) } + [endless]
    let good = (0..<5).map { _ in Script.response("good 1\n") }
    try await ScriptedSource.withOnePort(hanging + good) { urls in
      try await withLocalProcesses { processes in
        let merger = try await RunningMerger.start(urls.flatMap { ["--url", $0] }, in: processes)
        // On a stalled machine the timeout also hits good sources, which is correct; the scrapes
        // are then repeated with a longer one. A source that waited for a hanging one never passes.
        var texts: [String] = []
        var scrapes = 0
        for timeout in ["2", "10", "60"] {
          let headers: HTTPHeaders = ["X-Prometheus-Scrape-Timeout-Seconds": timeout]
          async let other = try? merger.get(headers: headers)
          let response = try? await merger.get(headers: headers)
          texts = [response?.text ?? "", await other?.text ?? ""]
          scrapes += 2
          if texts.allSatisfy({ $0.ranges(of: "\ngood{").count >= good.count }) { break }
        }
        for (number, url) in urls.enumerated() {
          let isGood = number >= hanging.count
          let label = "merger_url=\"\(url)\""
          for text in texts {
            #expect(text.contains("exporter_merger_source_up{\(label)} \(isGood ? 1 : 0)\n"))
            #expect(text.contains("good{\(label)} 1\n") == isGood)
          }
          let timeouts = "scrape_errors_total{\(label),reason=\"timeout\"} \(scrapes)\n"
          #expect(texts.contains { $0.contains(timeouts) } == !isGood)
        }
      }
    }
  }

  @Test func aSourceWithManyEscapedValuesIsMergedWithOthers() async throws {
    // Very many series that differ only after an escape sequence.
    var hard = ""
    let count = Soak.size(5_000, soaking: 300_000)
    for number in 0..<count { hard += "a{b=\"\\n\(number)\"} 1\n" }
    try await ScriptedSource.with([.response(hard), .response("good 1\n")]) { urls in
      try await withLocalProcesses { processes in
        let merger = try await RunningMerger.start(urls.flatMap { ["--url", $0] }, in: processes)
        let start = ContinuousClock.now
        let response = try await merger.get(
          headers: ["X-Prometheus-Scrape-Timeout-Seconds": Soak.isOn ? "5" : "3600"])
        if Soak.isOn {
          // The first source may miss the timeout, but must not hold up the response.
          #expect(ContinuousClock.now - start < .seconds(15))
        } else {
          #expect(response.text.contains("b=\"\\n\(count - 1)\"} 1\n"))
        }
        #expect(response.text.contains("good{merger_url=\"\(urls[1])\"} 1\n"))
        #expect(try await merger.get("/healthz").text == "OK\n")
      }
    }
  }

  @Test func secretsInAddressesAreNotExposed() async throws {
    try await ScriptedSource.with([.response("a\n")]) { urls in
      try await withLocalProcesses { processes in
        let url = urls[0].replacing("http://", with: "http://me:hunter2@") + "?token=hunter2"
        let merger = try await RunningMerger.start(["--url", url], in: processes)
        let response = try await merger.get()
        #expect(response.text.contains("exporter_merger_source_up{merger_url=\"\(urls[0])\"} 0\n"))
        #expect(!response.text.contains("hunter2"))
        #expect(!merger.process.output.contains { $0.contains("hunter2") })
      }
    }
  }

  @Test func exitsCleanlyAfterSIGTERM() async throws {
    try await withLocalProcesses { processes in
      let merger = try await RunningMerger.start(["--url", "file:/nonexistent"], in: processes)
      #expect(try await merger.get("/healthz").text == "OK\n")
      #expect(try await merger.get("/nothing").status == 404)
      #expect(try await merger.get(method: .POST).status == 405)
      let head = try await merger.get(headers: ["Accept-Encoding": "identity"], method: .HEAD)
      #expect(head.bytes.isEmpty)
      merger.process.signal(.terminate)
      let status = try await withDeadline(.seconds(60), "exporter-merger ends") {
        try await merger.process.waitForExit()
      }
      #expect(status == .exited(0))
    }
  }
}
