import Glibc
import JSON
import LocalKubelet
import LocalServers

/// The demo: real Redis servers, webhooks, sidecars and supervisors, and the examples' Pods.
final class Demonstration {
  private static let annotation = "\(HookProgram.exactlyOne.domain)/"

  private let narrator = Narrator()
  private let executables: HookExecutables
  private let examples: String
  /// The Pods that ran, for the summary.
  private var runs: [Run] = []

  private struct Run {
    let pod: RunningPod
    /// Counts the starts of this Pod's application.
    var start = 1
    let key: String
    /// The fencing token; `nil` for a Pod that holds a permit.
    let token: Int?
    var end: String
  }

  /// - Parameter examples: The `cluster/applications` directory.
  init(executables: HookExecutables, examples: String) {
    self.executables = executables
    self.examples = examples
  }

  /// The folder that this executable is in.
  static var ownDirectory: String {
    var buffer = [CChar](repeating: 0, count: 4096)
    let count = readlink("/proc/self/exe", &buffer, buffer.count)
    let path = String(
      decoding: buffer.prefix(max(0, count)).map(UInt8.init(bitPattern:)), as: UTF8.self)
    return path.split(separator: "/").dropLast().map { "/\($0)" }.joined()
  }

  /// Runs all scenarios and returns whether every check passed.
  func run() async -> Bool {
    narrator.plain("exactly-one-pod-hook: of the Pods that share a key, at most one runs.")
    narrator.plain("at-least-semaphore-pod-hook: N Pods per key can run, even after crashes.")
    do {
      let locks = "\(examples)/exactly-one-pod-hook/examples"
      // Shorten the leases and the Jobs to keep the demo quick.
      let deployments = try Manifest.all(inFile: "\(locks)/deployment.yaml") { text in
        text.replacing("expiration: \"60\"", with: "expiration: \"10\"")
      }
      let standbys = try Manifest.all(inFile: "\(locks)/deployment.yaml") { text in
        text.replacing("key: writer", with: "key: standby\n        \(Self.annotation)policy: wait")
          .replacing("expiration: \"60\"", with: "expiration: \"10\"")
      }
      let jobs = try Manifest.all(inFile: "\(locks)/job.yaml") { text in
        text.replacing("sleep 15", with: "sleep 2")
      }
      guard deployments.count == 2, jobs.count == 2 else {
        throw LocalKubeletError(.manifest, "\(locks) must hold two Deployments and two Jobs")
      }
      let renderer = try Manifest.all(
        inFile: "\(examples)/at-least-semaphore-pod-hook/examples/deployment.yaml")
      var settings = LocalCluster.Settings(executables: executables)
      settings.hooks = [
        .init(.exactlyOne), .init(.atLeastSemaphore, arguments: Self.semaphoreArguments),
      ]
      settings.kubelet.creationBackoff = .milliseconds(50)
      narrator.title("Setup")
      try await withLocalCluster(settings) { cluster in
        do {
          try await runScenarios(deployments, standbys, jobs, renderer[0], in: cluster)
        } catch {
          narrator.fail("\(error)")
        }
        if !narrator.failures.isEmpty { showLogs(of: cluster) }
      }
    } catch {
      narrator.fail("\(error)")
    }
    return summarize()
  }

  private func runScenarios(
    _ deployments: [Manifest], _ standbys: [Manifest], _ jobs: [Manifest], _ renderer: Manifest,
    in cluster: LocalCluster
  ) async throws {
    let ports = cluster.redis.map { "\($0.port)" }.joined(separator: ", ")
    narrator.say("three independent Redis servers run on ports \(ports)")
    narrator.say(
      "both webhooks serve TLS, on the ports \(cluster.hooks[0].port) and "
        + "\(cluster.hooks[1].port), and are ready")
    narrator.say(
      "kubelet and controllers are simulated: real ones take longer to start and retry Pods")
    try await runDeployments(deployments[0], deployments[1], in: cluster)
    try await runStandby(standbys[0], standbys[1], in: cluster)
    try await runJobs(jobs[0], jobs[1], in: cluster)
    try await runSemaphore(renderer, in: cluster)
  }

  private func showLogs(of cluster: LocalCluster) {
    narrator.title("Recent logs")
    for hook in cluster.hooks {
      for line in hook.process.output.suffix(30) { narrator.plain("webhook: \(line)") }
    }
    for run in runs {
      for line in run.pod.sidecarOutput.suffix(20) + run.pod.applicationOutput.suffix(5) {
        narrator.plain("\(run.pod.name): \(line)")
      }
    }
  }

  // MARK: - Deployments

  /// Two Deployments with one key: refusal, a dead store member, a crashed sidecar, a graceful
  /// stop, a dead node.
  private func runDeployments(
    _ first: Manifest, _ second: Manifest, in cluster: LocalCluster
  ) async throws {
    let expiration = Int(first.annotation("\(Self.annotation)expiration") ?? "") ?? 0
    narrator.title(
      "The Deployments \(first.name) and \(second.name) share the key "
        + "\"\(first.annotation("\(Self.annotation)key") ?? "")\" (expiration: \(expiration) s)")
    let blue = cluster.kubelet.apply(first)
    let holder = try await begin(blue)
    let green = cluster.kubelet.apply(second)
    let refusal = try await green.refusal()
    narrator.check(refusal.code == 403, "\(green.name) is refused: \(refusal.message)")

    try await loseRedis(cluster.redis[1], holder: holder, contender: green)
    try await crashSidecar(of: holder)
    let next = try await handOver(from: blue, to: green)
    try await cluster.redis[1].restart(empty: true)
    narrator.say("the killed Redis server is back, and empty")
    blue.scaleUp()
    let again = try await blue.refusal(after: blue.refusals.count)
    narrator.check(again.code == 403, "\(blue.name), scaled up again, is refused")
    try await loseNode(of: next, expiration: expiration, successor: blue)
    try await blue.scaleDown()
    note(end: "graceful stop")
  }

  /// Waits until a workload's newest Pod runs, and prints that.
  @discardableResult
  private func begin(_ workload: Workload, pod count: Int = 1) async throws -> RunningPod {
    let pod = try await workload.pod(count)
    let token = Int(pod.annotation("\(Self.annotation)fencing-token") ?? "")
    let key = pod.annotation("\(Self.annotation)key") ?? ""
    runs.append(Run(pod: pod, key: key, token: token, end: "-"))
    try await pod.wait(for: .appRunning)
    let tokenText = token.map { "\($0)" } ?? "missing"
    narrator.check(
      token != nil,
      "\(pod.name) is admitted with fencing token \(tokenText); its sidecar takes over the lock, "
        + "and its supervisor starts the application")
    return pod
  }

  /// Remembers how the last run ended.
  private func note(end: String) {
    if !runs.isEmpty { runs[runs.count - 1].end = end }
  }

  private func loseRedis(
    _ server: RedisServer, holder: RunningPod, contender: Workload
  ) async throws {
    let before = try await holder.lock()
    try await server.kill()
    narrator.say("one of the three Redis servers is killed (port \(server.port))")
    let refused = contender.refusals.count
    let refusal = try await contender.refusal(after: refused)
    narrator.check(
      refusal.code == 403, "\(contender.name) is still refused: two of three are a majority")
    let after = try await lock(of: holder, "is renewed") { lock in
      // At least two seconds later: more than a rounding of the same moment.
      lock.held
        && (Self.secondOfDay(lock.expiresAt) - Self.secondOfDay(before.expiresAt) + 86_400) % 86_400
          >= 2
    }
    narrator.check(
      after.held && after.fencingToken == before.fencingToken,
      "\(holder.name) renewed its lock with the other two, fencing token still "
        + "\(after.fencingToken ?? 0)")
  }

  private func crashSidecar(of pod: RunningPod) async throws {
    let before = try await pod.lock()
    pod.killSidecar()
    narrator.say("the sidecar of \(pod.name) crashes (SIGKILL)")
    try await pod.wait(for: .sidecarStarted, count: 2)
    let after = try await lock(of: pod, "is held again") { $0.held }
    narrator.check(
      after.fencingToken == before.fencingToken && pod.isAppRunning && pod.exits.isEmpty,
      "started again, it holds the same lock: fencing token still \(after.fencingToken ?? 0); "
        + "the application never stopped")
  }

  private func handOver(from old: Workload, to new: Workload) async throws -> RunningPod {
    let pod = try await old.pod()
    narrator.say("\(old.name) is scaled down: its application gets SIGTERM, then its sidecar")
    try await old.scaleDown()
    note(end: "graceful stop")
    let successor = try await begin(new)
    let stopped = try await pod.wait(for: .appStopped)
    let admitted = try await successor.wait(for: .admitted)
    narrator.check(
      admitted.at > stopped.at,
      "\(new.name) was admitted only after the application of \(old.name) had exited")
    return successor
  }

  private func loseNode(
    of pod: RunningPod, expiration: Int, successor: Workload
  ) async throws {
    try await pod.killNode()
    note(end: "node died")
    let died = try await pod.wait(for: .nodeDied)
    narrator.say("the node of \(pod.name) dies: all of its processes are killed without notice")
    let next = try await begin(successor, pod: successor.pods.count + 1)
    let gap = try await next.wait(for: .admitted).at - died.at
    narrator.check(
      gap > .zero,
      "\(successor.name) was admitted \(brief(gap)) after the node died "
        + "(a lease lasts \(expiration) s)")
  }

  /// The seconds since midnight in a timestamp such as `2026-11-21T09:15:00.123Z`.
  private static func secondOfDay(_ timestamp: String?) -> Int {
    let time = (timestamp ?? "").split(separator: "T").last?.prefix(8) ?? ""
    return time.split(separator: ":").reduce(0) { $0 * 60 + (Int($1) ?? 0) }
  }

  /// Polls a sidecar until it reports the expected lock state, for at most a minute.
  private func lock(
    of pod: RunningPod, _ expectation: String,
    where isExpected: @escaping @Sendable (SidecarLock) -> Bool
  ) async throws -> SidecarLock {
    try await withDeadline(.seconds(60), "the lock of \(pod.name) \(expectation)") {
      while true {
        if let lock = try? await pod.lock(), isExpected(lock) { return lock }
        try await Task.sleep(for: .milliseconds(50))
      }
    }
  }

  // MARK: - Standby

  /// Two Deployments with `policy: wait`. The standby takes over when the holder's sidecar freezes,
  /// and the first Pod takes over again when the standby is scaled down.
  private func runStandby(_ first: Manifest, _ second: Manifest, in cluster: LocalCluster)
    async throws
  {
    narrator.title("\(first.name) and \(second.name) again, with policy: wait")
    let active = cluster.kubelet.apply(first)
    let holder = try await begin(active)
    let standby = cluster.kubelet.apply(second)
    let next = try await standby.pod()
    try await waitUntilQueued(next)
    narrator.check(!next.isAppRunning, "\(next.name) is admitted too, and its supervisor waits")

    try await holder.freezeSidecars()
    narrator.say("the sidecar of \(holder.name) freezes (SIGSTOP) and renews nothing")
    let fenced = try await holder.waitUntilFenced().at
    note(end: "fenced")
    narrator.say("its supervisor stops the application and exits with 42: \(lastMessage(holder))")
    let started = try await takeOver(next)
    narrator.check(
      started > fenced, "\(next.name) starts \(brief(started - fenced)) later, on the lock's expiry"
    )

    holder.signalSidecars(.resume)
    try await waitUntilQueued(holder)
    narrator.check(!holder.isAppRunning, "the sidecar resumes: \(holder.name) is now the standby")
    try await standby.scaleDown()
    note(end: "graceful stop")
    let resumed = try await takeOver(holder, start: 2)
    let stopped = try await next.wait(for: .appStopped).at
    narrator.check(
      resumed > stopped,
      "\(standby.name) is scaled down; \(holder.name) starts only after it has exited")
    try await active.scaleDown()
    note(end: "graceful stop")
  }

  private func waitUntilQueued(_ pod: RunningPod) async throws {
    _ = try await lock(of: pod, "is waited for") { _ in
      pod.sidecarOutput.contains { $0.contains("waiting for the lock") }
    }
  }

  /// Waits until a standby's application starts for the `start`-th time, and returns when it did.
  private func takeOver(_ pod: RunningPod, start: Int = 1) async throws -> ContinuousClock.Instant {
    let running = try await pod.wait(for: .appRunning, count: start)
    let key = pod.annotation("\(Self.annotation)key") ?? ""
    let token = try await lock(of: pod, "is held") { $0.held }.fencingToken
    runs.append(Run(pod: pod, start: start, key: key, token: token, end: "-"))
    return running.at
  }

  /// The termination message of the Pod's last container that exited, without the lease's path.
  private func lastMessage(_ pod: RunningPod) -> String {
    "\"\(pod.exits.last?.message.split(separator: " (").first ?? "")\""
  }

  // MARK: - Jobs

  /// Two Jobs with one key run one after the other.
  private func runJobs(_ first: Manifest, _ second: Manifest, in cluster: LocalCluster) async throws
  {
    narrator.title(
      "The Jobs \(first.name) and \(second.name) share the key "
        + "\"\(first.annotation("\(Self.annotation)key") ?? "")\"")
    let early = cluster.kubelet.apply(first)
    let pod = try await begin(early)
    let late = cluster.kubelet.apply(second)
    let refusal = try await late.refusal()
    narrator.check(refusal.code == 403, "\(late.name) is refused: \(refusal.message)")
    try await early.finish()
    note(end: "completed")
    narrator.say("\(early.name) is done")
    let successor = try await begin(late)
    let stopped = try await pod.wait(for: .appStopped)
    let admitted = try await successor.wait(for: .admitted)
    narrator.check(
      admitted.at > stopped.at, "\(late.name) was admitted only after \(early.name) had ended")
    try await late.finish()
    note(end: "completed")
    narrator.say("\(late.name) is done")
  }

  // MARK: - Semaphore

  private static let staleSeconds = 3
  /// Unrealistically short, to keep the demo quick.
  private static let semaphoreArguments = [
    "--heartbeat-interval-seconds", "1", "--stale-threshold-seconds", "\(staleSeconds)",
  ]
  private static let semaphoreAnnotation = "\(HookProgram.atLeastSemaphore.domain)/"

  /// Three Pods and two permits: refusal, a frozen sidecar that comes back, a dead node, a graceful
  /// stop.
  private func runSemaphore(_ manifest: Manifest, in cluster: LocalCluster) async throws {
    let key = manifest.annotation("\(Self.semaphoreAnnotation)key") ?? ""
    let length = manifest.annotation("\(Self.semaphoreAnnotation)length") ?? ""
    narrator.title(
      "The Deployment \(manifest.name) wants three Pods; the semaphore \"\(key)\" has \(length) "
        + "permits (a permit is reclaimed after \(Self.staleSeconds) s)")
    let replicas = (0..<2).map { _ in cluster.kubelet.apply(manifest) }
    let frozen = try await run(replicas[0], key)
    let dying = try await run(replicas[1], key)
    let third = cluster.kubelet.apply(manifest)
    let refusal = try await third.refusal()
    narrator.check(refusal.code == 403, "the third Pod is refused: \(refusal.message)")

    frozen.signalSidecars(.stop)
    narrator.say("the sidecar of \(frozen.name) freezes (SIGSTOP); its application keeps running")
    let newcomer = try await run(third, key)
    narrator.check(
      frozen.isAppRunning && dying.isAppRunning,
      "its permit was reclaimed after missed heartbeats: three Pods run, one without a permit")
    try await resumeFrozenSidecar(frozen, key, in: cluster)
    try await replace(dying, by: frozen, key)
    try await third.scaleDown()
    note(endOf: newcomer, "graceful stop")
    narrator.say("\(newcomer.name) is scaled down: its permit is back in the queue; `status` shows")
    for line in try await status(key, in: cluster, output: "table") {
      narrator.plain("        \(line)")
    }
    try await replicas[0].scaleDown()
    note(endOf: frozen, "graceful stop")
  }

  private func run(_ workload: Workload, _ key: String) async throws -> RunningPod {
    let pod = try await workload.pod()
    runs.append(Run(pod: pod, key: key, token: nil, end: "-"))
    try await pod.wait(for: .appRunning)
    narrator.say("\(pod.name) is admitted with a permit, and runs")
    return pod
  }

  /// The frozen sidecar resumes, learns that its permit was reclaimed, and finds none free.
  private func resumeFrozenSidecar(
    _ pod: RunningPod, _ key: String, in cluster: LocalCluster
  ) async throws {
    pod.signalSidecars(.resume)
    try await pod.waitUntilFenced()
    note(endOf: pod, "fenced")
    narrator.check(
      !pod.isAppRunning,
      "the sidecar resumes and finds no free permit, so the supervisor stops the application and "
        + "exits with 42: \(lastMessage(pod))")
    let answer = try await status(key, in: cluster, output: "json").joined()
    let overLength = try JSONValue(parsing: answer).array?.first?["overLengthMilliseconds"]?.integer
    narrator.check(
      (overLength ?? 0) > 0,
      "the store recorded how long the extra Pod ran: "
        + brief(.milliseconds(overLength ?? 0)))
  }

  /// A node fails, and the waiting Pod gets its permit.
  private func replace(_ dying: RunningPod, by waiting: RunningPod, _ key: String) async throws {
    try await dying.killNode()
    note(endOf: dying, "node died")
    narrator.say("the node of \(dying.name) dies")
    let died = try await dying.wait(for: .nodeDied)
    let running = try await waiting.wait(for: .appRunning, count: 2)
    runs.append(Run(pod: waiting, start: 2, key: key, token: nil, end: "-"))
    narrator.check(
      running.at > died.at,
      "\(waiting.name), which waited, runs again \(brief(running.at - died.at)) later")
  }

  private func note(endOf pod: RunningPod, _ end: String) {
    if let index = runs.lastIndex(where: { $0.pod === pod }) { runs[index].end = end }
  }

  /// What `at-least-semaphore-pod-hook status` prints.
  private func status(
    _ key: String, in cluster: LocalCluster, output: String
  ) async throws -> [String] {
    let process = try await cluster.processes.start(
      LocalProcess.Command(
        name: "status", executable: executables[.atLeastSemaphore],
        arguments: [
          "status", "default/\(key)", "--key-prefix", LocalCluster.semaphorePrefix,
          "--queue-redis-address", cluster.redis[0].address, "--output", output,
        ]))
    _ = try await withDeadline(.seconds(60), "status ends") { try await process.waitForExit() }
    return process.output
  }

  // MARK: - Summary

  /// Prints when each application ran and checks that holders of one lock never overlapped.
  ///
  /// - Returns: Whether every check passed.
  private func summarize() -> Bool {
    narrator.title("Summary")
    if !runs.isEmpty {
      narrator.plain(
        "  \(leftAligned("Pod", 27))\(leftAligned("key", 10))\(rightAligned("token", 5))  "
          + "\(leftAligned("application ran", 22))ended by")
    }
    var last: [String: (until: ContinuousClock.Instant, token: Int)] = [:]
    for run in runs {
      let key = run.key
      let from = time(of: .appRunning, in: run)
      let until = time(of: .appStopped, in: run)
      narrator.plain(
        "  \(leftAligned(run.pod.name, 27))\(leftAligned(key, 10))"
          + "\(rightAligned(run.token.map { "\($0)" } ?? "-", 5))  "
          + "\(leftAligned("\(since(from)) to \(since(until))", 22))\(run.end)")
      guard let token = run.token else { continue }
      if let before = last[key], let from, from < before.until || token <= before.token {
        narrator.fail("\(run.pod.name) overlapped with its predecessor, or its token did not grow")
      }
      if let until { last[key] = (until, token) }
    }
    let failures = narrator.failures
    narrator.plain("")
    guard failures.isEmpty else {
      narrator.plain("Failed checks:")
      for failure in failures { narrator.plain("  ✗ \(failure)") }
      return false
    }
    narrator.plain(
      "No two Pods held the same lock at once, fencing tokens only increased, and the semaphore "
        + "lost no permits. Total time: \(seconds(.now - narrator.start)).")
    return true
  }

  private func time(of event: PodEvent, in run: Run) -> ContinuousClock.Instant? {
    run.pod.events.filter { $0.event == event }.dropFirst(run.start - 1).first?.at
  }

  private func since(_ instant: ContinuousClock.Instant?) -> String {
    instant.map { seconds($0 - narrator.start) } ?? "-"
  }
}
