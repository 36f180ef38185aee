import Synchronization
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: requests")
struct RequestTests {
  private let pod = ObjectReference(namespace: "shop", name: "a", uid: "uid-a")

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

  @Test("A refusal has the API server's message")
  func forbidden() async throws {
    try await StubAPIServer.with([.json(403, #"{"message":"no"}"#)]) { client, api in
      let error = await #expect(throws: KubernetesError.self) { try await client.pod(pod) }
      #expect(error?.kind == .forbidden)
      #expect(error?.message.hasSuffix("returned 403: no") == true)
      #expect(api.requests[0].line == "GET /api/v1/namespaces/shop/pods/a")
    }
  }

  @Test("A Pod with the same name and another UID does not match")
  func matchesByUID() async throws {
    let other = #"{"metadata":{"namespace":"shop","name":"a","uid":"uid-b"}}"#
    try await StubAPIServer.with([
      .json(Pods.pod("a")), .json(other), .json(404, "{}"), .json("[]"),
    ]) {
      client, _ in
      var found: [Bool] = []
      for _ in 0..<3 { found.append(try await client.pod(pod) != nil) }
      #expect(found == [true, false, false])
      await #expect(throws: KubernetesError.self) { try await client.pod(pod) }
    }
  }

  @Test("A label finds the Pods of one namespace")
  func findsPodsByLabel() async throws {
    let pod = #"{"metadata":{"labels":{"x/lock-id":"1f"}}}"#
    try await StubAPIServer.with([.json(Pods.list([pod], version: 1))]) { client, api in
      let found = try await client.podLabels(
        "x/lock-id", among: ["1f", "2e"], in: "shop", timeout: .seconds(60))
      #expect(found == ["1f"])
      #expect(
        api.requests[0].line
          == "GET /api/v1/namespaces/shop/pods?limit=100&labelSelector=x%2Flock-id%20in%20%281f%2C2e%29"
      )
    }
  }
}
