import JSON
import NIOHTTP1
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: large Pods are not sent more often than needed")
struct LargePodTests {
  private static let reference = ObjectReference(namespace: "shop", name: "a", uid: "a")

  private static func pod(version: Int, phase: String = "") -> StubAPIServer.Response {
    .json(
      #"{"metadata":{"namespace":"shop","name":"a","uid":"a","resourceVersion":"\#(version)"},"#
        + #""status":{"phase":"\#(phase)"}}"#)
  }

  private static func asksOnlyForMetadata(_ api: ScriptedServer) -> [Bool] {
    api.requests.map { $0.headers["accept"].joined().contains("as=PartialObjectMetadata;") }
  }

  @Test func aPodIsReadInFullOnlyIfItHasChanged() async throws {
    let responses = [
      Self.pod(version: 1, phase: "Pending"), Self.pod(version: 1), Self.pod(version: 2),
      Self.pod(version: 2, phase: "Running"), Self.pod(version: 2), .json(404, "{}"),
    ]
    try await StubAPIServer.with(responses) { client, api in
      let isRunning = PodQuestion(client) { $0.phase == .running }
      var answers: [Bool] = []
      for _ in 1...5 { answers.append(try await isRunning.answer(for: Self.reference)) }
      #expect(answers == [false, false, true, true, false])
      #expect(Self.asksOnlyForMetadata(api) == [false, true, true, false, true, true])
    }
  }

  @Test func aPatchDoesNotAskForTheObject() async throws {
    try await StubAPIServer.with([.json("{}"), .json("{}")]) { client, api in
      try await client.setLabel("a", to: "b", of: Self.reference)
      try await client.merge(["spec": ["suspend": false]], into: .job, Self.reference)
      #expect(Self.asksOnlyForMetadata(api) == [true, true])
      let types = api.requests.flatMap { $0.headers["content-type"] }
      #expect(types == Array(repeating: "application/strategic-merge-patch+json", count: 2))
    }
  }

  @Test func theGatesOfAPatchReplaceThoseOfThePod() async throws {
    try await StubAPIServer.with([.json("{}")]) { client, api in
      try await client.merge(["spec": ["schedulingGates": []]], into: .pod, Self.reference)
      #expect(
        api.requests.map { String(decoding: $0.body, as: UTF8.self) }
          == [#"{"spec":{"schedulingGates":[{"$patch":"replace"}]}}"#])
    }
  }
}
