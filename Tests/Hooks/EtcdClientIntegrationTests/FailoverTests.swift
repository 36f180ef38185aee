import Core
import EtcdClient
import LocalServers
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct FailoverTests {
  /// The fault that is injected into a member.
  enum Fault: CaseIterable { case killed, paused }

  @Test(arguments: Fault.allCases, [true, false])
  func callsSurviveTheFailureOfOneMember(fault: Fault, isLeader: Bool) async throws {
    try await withEtcdServers(count: 3) { servers in
      // The client prefers the member that is about to fail.
      let index = try await memberIndex(of: servers, isLeader: isLeader)
      let lease = try await withClient(servers, configure: { $0.attemptTimeout = .seconds(2) }) {
        client in
        try await client.put("before", "1")
        return try await client.grantLease(ttl: .seconds(300), timeout: testTimeout).lease
      }
      try await withConnectedClient(servers, preferring: index) { client in
        switch fault {
        case .killed: try await servers[index].kill()
        case .paused: try await servers[index].pause()
        }
        #expect(try await client.value("before") == "1")
        for number in 0..<5 { try await client.put("during/\(number)", "1") }
        #expect(try await client.keepAlive(lease, timeout: testTimeout).ttl == .seconds(300))
        #expect(client.failingMembers.map(\.port).contains(servers[index].port))
        switch fault {
        case .killed: try await servers[index].restart()
        case .paused: try servers[index].resume()
        }
        try await waitUntil("the member recovers") { client.failingMembers.isEmpty }
        #expect(try await client.value("during/4") == "1")
      }
    }
  }

  @Test func anInitiallyUnreachableMemberIsSkipped() async throws {
    try await withEtcdServers(count: 3) { servers in
      try await servers[0].kill()
      try await withClient(servers, configure: { $0.attemptTimeout = .milliseconds(500) }) {
        client in
        try await client.put("key", "1")
        #expect(try await client.value("key") == "1")
      }
    }
  }

  @Test func withoutAMajorityTheErrorNamesTheMembers() async throws {
    try await withEtcdServers(count: 3) { servers in
      try await withClient(servers, configure: { $0.attemptTimeout = .milliseconds(500) }) {
        client in
        try await client.put("key", "1")
        try await servers[0].kill()
        try await servers[1].pause()
        // A stall can use the timeout up before every member has been tried.
        let error = try await eventually("the error names all members") { () -> EtcdError? in
          let error = await #expect(throws: EtcdError.self) {
            try await client.transaction(
              EtcdTransaction(then: [.put("key", "2")]), timeout: .seconds(2))
          }
          try #require(error?.kind == .unavailable)
          return Set(error?.failures.map(\.member) ?? []).count == 3 ? error : nil
        }
        #expect(error.mayHaveRun)
        try servers[1].resume()
        try await waitUntil("a majority serves again") {
          (try? await client.get("key", timeout: .seconds(2))) != nil
        }
      }
    }
  }

  @Test func aTransactionIsRetriedOnAnotherMember() async throws {
    try await withEtcdServers(count: 3) { servers in
      let follower = try await memberIndex(of: servers, isLeader: false)
      let port = servers[follower].port
      let tried = Observed<[Int]>([])
      try await withConnectedClient(servers, preferring: follower, tried: tried) { client in
        try await servers[follower].pause()
        #expect(try await client.put("key", "1").mayHaveRunBefore)
        #expect(tried.current.first == port)
        // The next call begins at another member.
        let attempts = tried.current.count
        try await client.put("key", "2")
        #expect(tried.current[attempts] != port)
      }
    }
  }

  @Test func aResponseCountsAfterTheOtherMembersHaveBeenAsked() async throws {
    try await withEtcdServers(count: 3) { servers in
      let tried = Observed<[Int]>([])
      func configure(_ configuration: inout EtcdConfiguration) {
        // No member is ever this fast, as in a cluster with slow disks.
        configuration.attemptTimeout = .microseconds(1)
        configuration.observer = { attempt in tried.update { $0.append(attempt.member.port) } }
      }
      try await withClient(servers, configure: configure) { client in
        for server in servers { try await server.pause() }
        async let written = client.put("key", "1")
        try await tried.first { Set($0).count == servers.count ? () : nil }
        for server in servers { try server.resume() }
        #expect(try await written.mayHaveRunBefore)
        #expect(try await client.value("key") == "1")
      }
    }
  }

  /// Runs `body` with a client that is connected to all members and has made no call yet.
  ///
  /// An earlier call could time out on a busy machine and change the preferred member.
  ///
  /// - Parameter tried: Receives the port of every attempt.
  private func withConnectedClient(
    _ servers: [EtcdServer], preferring member: Int, tried: Observed<[Int]> = Observed([]),
    _ body: (EtcdClient) async throws -> Void
  ) async throws {
    func configure(_ configuration: inout EtcdConfiguration) {
      configuration.preferredMember = member
      configuration.attemptTimeout = .milliseconds(500)
      configuration.observer = { attempt in tried.update { $0.append(attempt.member.port) } }
    }
    try await withClient(servers, configure: configure) { client in
      #expect(await client.statuses(timeout: testTimeout).count == servers.count)
      try await body(client)
    }
  }

  private func memberIndex(of servers: [EtcdServer], isLeader: Bool) async throws -> Int {
    try await withClient(servers) { client in
      try await eventually("the cluster has a leader") {
        let statuses = await client.statuses(timeout: testTimeout)
        let status = statuses.first { $0.hasLeader && $0.isLeader == isLeader }
        return servers.firstIndex { $0.port == status?.member.port }
      }
    }
  }
}
