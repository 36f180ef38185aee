import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: events of a watch")
struct WatchEventTests {
  private func parse(_ text: String) throws -> (event: WatchEvent, resourceVersion: String) {
    try WatchEvent.parse(Array(text.utf8))
  }

  @Test func errorEventsCarryTheServersStatus() {
    for (code, kind) in [(410, KubernetesError.Kind.expired), (500, .unexpectedStatus(500))] {
      let line = Pods.event("ERROR", #"{"code":\#(code),"message":"because"}"#)
      let error = #expect(throws: KubernetesError.self) { try parse(line) }
      #expect(error?.kind == kind)
      #expect(error?.message.contains("because") == true)
    }
  }

  @Test("Invalid events cause an error and no crash")
  func rejectsInvalidEvents() throws {
    for text in ["", "{}", "[]", #"{"type":"ADDED"}"#, Pods.event("NEW", "{}")] {
      let error = #expect(throws: KubernetesError.self) { try parse(text) }
      #expect(error?.kind == .malformed, "\(text)")
    }
    var random = SeededRandom(seed: 7)
    let line = Array(
      Pods.event("ADDED", Pods.pod("a", status: #"{"containerStatuses":[{"state":{}}]}"#)).utf8)
    var readable = 0
    for _ in 0..<Soak.size(500, soaking: 200_000) {
      var bytes = line
      for _ in 0..<Int.random(in: 1...3, using: &random) {
        bytes[Int.random(in: bytes.indices, using: &random)] = .random(
          in: 0 ... .max, using: &random)
      }
      guard let (event, _) = try? WatchEvent.parse(bytes) else { continue }
      readable += 1
      if case .upserted(let node) = event { _ = try? KubernetesPod(node) }
    }
    #expect(readable > 0)
  }

  @Test("Lines do not depend on chunk boundaries")
  func lines() throws {
    var random = SeededRandom(seed: 11)
    for _ in 0..<Soak.size(300, soaking: 30_000) {
      let lines = (0..<Int.random(in: 0...8, using: &random)).map { _ in
        [UInt8](repeating: 0x61, count: Int.random(in: 1...50, using: &random))
      }
      var rest = lines.map { $0 + [0x0A] }.joined().map { $0 }[...]
      var splitter = LineSplitter(limit: 50)
      var found: [[UInt8]] = []
      while !rest.isEmpty {
        let count = Int.random(in: 1...rest.count, using: &random)
        splitter.append(rest.prefix(count))
        rest = rest.dropFirst(count)
        while let line = try splitter.next() { found.append(line) }
      }
      #expect(found == lines)
    }
  }

  @Test("An unterminated line is rejected at the size limit")
  func rejectsLongLines() throws {
    var splitter = LineSplitter(limit: 10)
    splitter.append([UInt8](repeating: 0x61, count: 10))
    #expect(try splitter.next() == nil)
    splitter.append([0x61])
    let error = #expect(throws: KubernetesError.self) { try splitter.next() }
    #expect(error?.kind == .tooLarge)
  }
}
