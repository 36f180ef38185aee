import NIOHTTP1
import Testing

@testable import Gateway

@Suite struct APIOperationTests {
  @Test(arguments: [
    "Completions", "Responses", "Realtime/Sessions", "deployments/m/chat/completions",
    "engines/m/completions",
    "organization/admin_api_keys", "images/new", "audio/voices", "filesystem", "files/a;b",
    "load_lora_adapter",
    "chat/completions/batch", "responses/Compact", "models/m", "batch/jobs",
  ])
  func refusesAPostWhoseEffectIsUnknown(_ path: String) {
    #expect(APIOperation.find(path)?.methods.contains(.POST) != true)
  }

  @Test(arguments: [
    ("realtime/client_secrets", true), ("realtime/calls/rtc_1/accept", true),
    ("chatkit/sessions", true),
    ("batches", true), ("batches/b/cancel", false), ("fine_tuning/jobs", true), ("videos", true),
    ("messages/batches", true), ("messages/batches/b/cancel", false), ("threads/t/runs", true),
    ("threads/t/runs/r/cancel", false), ("realtime", false), ("chat/completions", false),
    ("files", false),
  ])
  func knowsWhatRunsOutOfSight(_ path: String, _ isUncounted: Bool) {
    #expect(APIOperation.find(path)?.isUncounted == isUncounted)
  }

  @Test(arguments: [
    ("files", false), ("responses/r/cancel", false), ("moderations", false),
    ("responses/input_tokens", false),
    ("completions", true), ("responses/compact", true), ("embeddings", true),
    ("images/edits", true),
  ])
  func knowsWhatUsesTokens(_ path: String, _ isMetered: Bool) {
    #expect(APIOperation.find(path)?.isMetered == isMetered)
  }
}
