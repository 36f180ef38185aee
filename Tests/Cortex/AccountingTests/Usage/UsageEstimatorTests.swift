import JSON
import LLMProtocols
import Testing

@testable import Accounting

@Suite struct UsageEstimatorTests {
  private func usage(
    _ endpoint: Endpoint, _ path: String, prompt: Int, _ body: String? = nil
  ) -> TokenUsage {
    UsageEstimator.estimate(
      endpoint, path: path, promptTokens: prompt,
      response: body.flatMap { try? JSONDocument(parsing: Array($0.utf8)).root }
    ).usage
  }

  @Test func eachImageCounts() {
    #expect(
      usage(.images, "images/generations", prompt: 7, #"{"data":[{"url":"a"},{"url":"b"}]}"#)
        == TokenUsage(input: 7, output: 2 * MediaEstimate.imageTokens))
    for body in ["", "{}", "[1]", #"{"data":3}"#, nil] {
      #expect(usage(.images, "images/edits", prompt: 7, body) == TokenUsage(input: 7))
    }
  }

  @Test(arguments: [("audio/transcriptions", Endpoint.audio), ("chat/completions", .chat)])
  func escapesCostNothing(path: String, endpoint: Endpoint) {
    let outputs = ["é", #"\u00e9"#].map { letter in
      let text = String(repeating: letter, count: 200)
      return usage(endpoint, path, prompt: 1, #"{"text":"\#(text)","choices":["\#(text)"]}"#).output
    }
    #expect(outputs[0] == outputs[1])
    #expect((100...101).contains(outputs[0]))
  }

  @Test func transcriptionCountsByDuration() {
    let path = "audio/transcriptions"
    let counted = #"{"text":"One, two.","usage":{"type":"duration","seconds":61}}"#
    #expect(usage(.audio, path, prompt: 9, counted) == TokenUsage(input: 610, output: 3))
    for length in ["2.05", #""2.05""#] {
      let verbose = #"{"task":"transcribe","duration":\#(length),"text":"One."}"#
      #expect(usage(.audio, path, prompt: 9, verbose) == TokenUsage(input: 21, output: 1))
    }
    #expect(usage(.audio, path, prompt: 9, #"{"text":"One."}"#) == TokenUsage(input: 9, output: 1))
    #expect(usage(.audio, path, prompt: 9) == TokenUsage(input: 9))
    for length in ["-1", "1e400", #""nan""#, "null"] {
      let usage = usage(.audio, path, prompt: 9, #"{"duration":\#(length)}"#)
      #expect((0...1_000_000_000_000).contains(usage.input))
    }
  }

  @Test func speechCountsByInputLength() {
    // 1,500 bytes: 100 seconds.
    #expect(
      usage(.audio, "audio/speech", prompt: 375) == TokenUsage(input: 375, output: 2000))
  }
}
