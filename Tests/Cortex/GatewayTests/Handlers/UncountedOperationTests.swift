import NIOHTTP1
import Testing

@testable import Gateway

@Suite struct UncountedOperationTests {
  @Test(arguments: [
    ("realtime/client_secrets", true), ("realtime/sessions", true), ("Realtime/Sessions", true),
    ("realtime/transcription_sessions", true), ("realtime/calls", true),
    ("realtime/calls/rtc_1/accept", true), ("chatkit/sessions", true), ("batches", true),
    ("batches/b/cancel", false), ("fine_tuning/jobs", true), ("videos", true),
    ("messages/batches", true), ("messages/batches/b/cancel", false), ("batch/jobs", true),
    ("threads/runs", true), ("threads/t/runs", true),
    ("threads/t/runs/r/submit_tool_outputs", true), ("threads/t/runs/r/cancel", false),
    ("threads", false), ("threads/t/messages", false),
    ("realtime", false), ("chat/completions", false), ("files", false),
  ])
  func matchesPaths(_ path: Substring, _ matches: Bool) {
    #expect(UncountedOperation.matches(.POST, path: path) == matches)
    #expect(!UncountedOperation.matches(.GET, path: path))
  }
}
