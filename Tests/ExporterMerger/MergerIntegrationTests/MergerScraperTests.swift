import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

/// Slow and disconnecting scrapers.
@Suite struct MergerScraperTests {
  /// Requests the metrics without reading the response automatically.
  private func sendRequest(
    _ merger: RunningMerger, timeout: Int
  ) async throws -> (channel: any Channel, start: EventLoopFuture<String>) {
    let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
    let start = eventLoop.makePromise(of: String.self)
    let channel = try await ClientBootstrap(group: eventLoop)
      .channelOption(.autoRead, value: false)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(FirstBytes(start))
        }
      }
      .connect(host: "127.0.0.1", port: merger.port).get()
    try await channel.writeAndFlush(
      ByteBuffer(
        string: "GET /metrics HTTP/1.1\r\nHost: x\r\n"
          + "X-Prometheus-Scrape-Timeout-Seconds: \(timeout)\r\n\r\n"))
    return (channel, start.futureResult)
  }

  /// Starts a scrape that reads only the beginning of the response, as soon as one is admitted.
  private func occupySlot(_ merger: RunningMerger, timeout: Int) async throws -> any Channel {
    try await eventually("the merger admits a scrape") { () -> (any Channel)? in
      let (channel, start) = try await sendRequest(merger, timeout: timeout)
      channel.read()
      if (try? await start.get())?.hasPrefix("HTTP/1.1 200 OK\r\n") == true { return channel }
      try? await channel.close()
      return nil
    }
  }

  @Test func slowReadersDoNotBlockOtherScrapers() async throws {
    try await withLocalProcesses { processes in
      // A long source label turns a small file into a 20 MB response, more than sockets buffer.
      let path = try processes.newDirectory("large") + "/large.prom"
      try SmallTestFile.write((0..<2000).map { "a{n=\"\($0)\"} 1\n" }.joined(), to: path)
      let merger = try await RunningMerger.start(
        ["--url", "file:\(path)", "--source-label", String(repeating: "l", count: 10_000)],
        in: processes)
      var channels: [any Channel] = []
      for _ in 0..<4 { channels.append(try await occupySlot(merger, timeout: 3600)) }
      #expect(try await merger.get().status == 503)
      #expect(try await merger.get("/healthz").text == "OK\n")

      // The last slot goes to a reader with a short timeout. If the machine stalls, that timeout
      // hits the source and the response is small; a reader with a longer one then takes over.
      try await channels.removeLast().close()
      for (attempt, timeout) in [1, 10, 60].enumerated() {
        channels.append(try await occupySlot(merger, timeout: timeout))
        let wasCutOff = try await eventually("the reader or the source times out") { () -> Bool? in
          let log = merger.process.output
          if log.contains(where: { $0.contains("Scraper too slow") }) { return true }
          return log.count(where: { $0.contains("Scrape failed, source omitted") }) > attempt
            ? false : nil
        }
        if wasCutOff { break }
      }
      #expect(merger.process.output.contains { $0.contains("Scraper too slow") })
      channels.append(try await occupySlot(merger, timeout: 3600))
      for channel in channels { try? await channel.close() }
    }
  }

  @Test func aScraperDisconnectIsNotASourceFailure() async throws {
    let hanging = ScriptedSource.Script(bytes: [], closes: false)
    try await ScriptedSource.with([hanging]) { urls in
      try await withLocalProcesses { processes in
        let merger = try await RunningMerger.start(["--url", urls[0]], in: processes)
        let channel = try await sendRequest(merger, timeout: 3600).channel
        try await channel.close()
        let response = try await merger.get(headers: ["X-Prometheus-Scrape-Timeout-Seconds": "1"])
        let errors = "exporter_merger_source_scrape_errors_total{merger_url=\"\(urls[0])\",reason="
        #expect(response.text.contains(errors + "\"timeout\"} 1\n"))
        #expect(response.text.contains(errors + "\"connection\"} 0\n"))
      }
    }
  }
}

/// Reports the first bytes received.
private final class FirstBytes: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let start: EventLoopPromise<String>

  init(_ start: EventLoopPromise<String>) { self.start = start }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    start.succeed(String(buffer: unwrapInboundIn(data)))
  }

  func channelInactive(context: ChannelHandlerContext) { start.fail(ChannelError.eof) }
}
