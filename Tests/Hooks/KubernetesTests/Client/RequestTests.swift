import JSON
import Synchronization
import Testing

@testable import Kubernetes

@Suite("Kubernetes: requests")
struct RequestTests {
  private let pod = PodReference(namespace: "shop", name: "a", uid: "uid-a")

  @Test("The version is parsed, even with a provider's suffix")
  func version() async throws {
    let responses = [#"{"major":"1","minor":"36+"}"#, #"{"major":"1","minor":"29"}"#, "{}"]
    try await StubAPIServer.with(responses.map { .json($0) }) { client, _ in
      let versions = [try await client.version(), try await client.version()]
      #expect(versions[0] == KubernetesVersion(major: 1, minor: 36))
      #expect(versions[1] < versions[0])
      await #expect(throws: KubernetesError.self) { try await client.version() }
    }
  }

  @Test("A token is read again for each request")
  func token() async throws {
    let count = Mutex(0)
    try await StubAPIServer.with(
      [.json("{}"), .json("{}")], token: .file("/token"),
      readFile: { _ in
        let number = count.withLock { count in
          count += 1
          return count
        }
        return Array("token-\(number)\n".utf8)
      }
    ) { client, api in
      for _ in 0..<2 { _ = try await client.perform(.init(target: "/")) }
      let heads = api.requests.map(\.head)
      #expect(heads[0].contains("Authorization: Bearer token-1\r\n"))
      #expect(heads[1].contains("Authorization: Bearer token-2\r\n"))
    }
  }

  @Test("A deletion has the Pod's UID as a precondition")
  func delete() async throws {
    try await StubAPIServer.with(
      [.json(Pods.pod("a")), .json(404, "{}"), .json(409, "{}"), .json(403, #"{"message":"no"}"#)]
    ) { client, api in
      var deleted: [Bool] = []
      for version in [nil, "7", nil] {
        deleted.append(try await client.delete(pod, version: version))
      }
      #expect(deleted == [true, false, false])
      let error = await #expect(throws: KubernetesError.self) { try await client.delete(pod) }
      #expect(error?.kind == .forbidden)
      #expect(error?.message.hasSuffix("returned 403: no") == true)
      #expect(api.requests[0].line == "DELETE /api/v1/namespaces/shop/pods/a")
      let conditions = try api.requests.prefix(2).map {
        try JSONValue(parsing: $0.body)["preconditions"]
      }
      #expect(conditions == [["uid": "uid-a"], ["uid": "uid-a", "resourceVersion": "7"]])
    }
  }

  @Test("A Pod with the same name and another UID does not match")
  func presence() async throws {
    let other = #"{"metadata":{"uid":"uid-b"}}"#
    try await StubAPIServer.with([
      .json(Pods.pod("a")), .json(other), .json(404, "{}"), .json("[]"),
    ]) {
      client, _ in
      var found: [Bool] = []
      for _ in 0..<3 { found.append(try await client.hasPod(pod)) }
      #expect(found == [true, false, false])
      await #expect(throws: KubernetesError.self) { try await client.hasPod(pod) }
    }
  }

  @Test("A Pod is read consistently")
  func current() async throws {
    let ending = #"{"metadata":{"uid":"uid-a","name":"a","deletionTimestamp":"2026-11-21T09Z"}}"#
    let other = #"{"metadata":{"uid":"uid-b","name":"a"}}"#
    try await StubAPIServer.with(
      [.json(Pods.pod("a", version: 7)), .json(ending), .json(other), .json(404, "{}")]
    ) { client, _ in
      let found = try #require(try await client.pod(pod))
      #expect(found.resourceVersion == "7")
      #expect(!found.isBeingDeleted)
      #expect(try await client.pod(pod)?.isBeingDeleted == true)
      for _ in 0..<2 { #expect(try await client.pod(pod) == nil) }
    }
  }

  @Test("A label finds the Pods of one namespace")
  func selection() async throws {
    try await StubAPIServer.with(
      [.json(Pods.list([Pods.pod("a")], version: 1)), .json(Pods.list([], version: 1))]
    ) { client, api in
      let selection = PodSelector(namespace: "shop", label: "x/lock-id=1f")
      let found = [try await client.hasPod(selection), try await client.hasPod(selection)]
      #expect(found == [true, false])
      #expect(
        api.requests[0].line
          == "GET /api/v1/namespaces/shop/pods?limit=1&labelSelector=x%2Flock-id%3D1f")
    }
  }
}
