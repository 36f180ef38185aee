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
    narrator.plain("exactly-one-pod-hook: runs at most one Pod per key.")
    narrator.plain("at-least-semaphore-pod-hook: lets N Pods per key run, even after crashes.")
    do {
      let locks = "\(examples)/exactly-one-pod-hook/examples"
      // Shorten the expirations and the Jobs to keep the demo quick.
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
      let names = ShortNames()
      settings.kubelet.naming = { names.next($0) }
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
    narrator.say("three Redis servers and both webhooks are running")
    narrator.say("the kubelet and the controllers are simulated; real ones start Pods more slowly")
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
    narrator.check(refusal.code == 403, "\(green.name) is refused:")
    narrator.quote(refusal.message)

    try await loseRedis(cluster.redis[1], holder: holder, contender: green)
    try await crashSidecar(of: holder)
    let next = try await handOver(from: blue, to: green)
    try await cluster.redis[1].restart(empty: true)
    narrator.say("the Redis server restarts without its data")
    blue.scaleUp()
    let again = try await blue.refusal(after: blue.refusals.count)
    narrator.check(again.code == 403, "\(blue.name) is scaled up again and is refused")
    try await letApplicationsRun()
    try await loseNode(of: next, expiration: expiration, successor: blue)
    try await letApplicationsRun()
    try await blue.scaleDown()
    note(end: "scaled down")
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
    narrator.check(token != nil, "\(pod.name) gets the lock and runs (fencing token \(tokenText))")
    return pod
  }

  /// Pauses for long enough that the current state is visible in the timeline.
  private func letApplicationsRun() async throws {
    try await Task.sleep(for: .seconds(1))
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
    narrator.say("one of the three Redis servers is killed")
    let refused = contender.refusals.count
    let refusal = try await contender.refusal(after: refused)
    narrator.check(
      refusal.code == 403, "\(contender.name) is still refused: two servers are a majority")
    let after = try await lock(of: holder, "is renewed") { lock in
      // At least two seconds later: more than a rounding of the same moment.
      lock.held
        && (Self.secondOfDay(lock.expiresAt) - Self.secondOfDay(before.expiresAt) + 86_400) % 86_400
          >= 2
    }
    narrator.check(
      after.held && after.fencingToken == before.fencingToken,
      "\(holder.name) renews its lock on those two servers")
  }

  private func crashSidecar(of pod: RunningPod) async throws {
    let before = try await pod.lock()
    pod.killSidecar()
    narrator.say("the sidecar of \(pod.name) crashes (SIGKILL)")
    try await pod.wait(for: .sidecarStarted, count: 2)
    let after = try await lock(of: pod, "is held again") { $0.held }
    narrator.check(
      after.fencingToken == before.fencingToken && pod.isAppRunning && pod.exits.isEmpty,
      "the sidecar restarts and keeps the lock; the application never stopped")
  }

  private func handOver(from old: Workload, to new: Workload) async throws -> RunningPod {
    let pod = try await old.pod()
    narrator.say("\(old.name) is scaled down")
    try await old.scaleDown()
    note(end: "scaled down")
    let successor = try await begin(new)
    let stopped = try await pod.wait(for: .appStopped)
    let admitted = try await successor.wait(for: .admitted)
    narrator.check(
      admitted.at > stopped.at,
      "\(successor.name) was admitted only after \(pod.name) had exited")
    return successor
  }

  private func loseNode(
    of pod: RunningPod, expiration: Int, successor: Workload
  ) async throws {
    try await pod.killNode()
    note(end: "node failed")
    let died = try await pod.wait(for: .nodeDied)
    narrator.say("the node of \(pod.name) fails without warning")
    let next = try await begin(successor, pod: successor.pods.count + 1)
    let gap = try await next.wait(for: .admitted).at - died.at
    narrator.check(
      gap > .zero,
      "\(next.name) was admitted \(brief(gap)) after the failure (expiration: \(expiration) s)")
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
    narrator.title(#"The same Deployments share the key "standby", with policy: wait"#)
    let active = cluster.kubelet.apply(first)
    let holder = try await begin(active)
    let standby = cluster.kubelet.apply(second)
    let next = try await standby.pod()
    try await waitUntilQueued(next)
    narrator.check(!next.isAppRunning, "\(next.name) is admitted too, and waits as a standby")

    try await holder.freezeSidecars()
    narrator.say("the sidecar of \(holder.name) freezes (SIGSTOP) and stops renewing the lock")
    let fenced = try await holder.waitUntilFenced().at
    note(end: "fenced")
    narrator.say("\(holder.name) is stopped before its lock expires (exit code 42):")
    narrator.quote(lastMessage(holder))
    let started = try await takeOver(next)
    narrator.check(
      started > fenced,
      "\(next.name) starts \(brief(started - fenced)) later, once the lock has expired"
    )

    holder.signalSidecars(.resume)
    try await waitUntilQueued(holder)
    narrator.check(
      !holder.isAppRunning, "the sidecar resumes, and \(holder.name) is now the standby")
    try await letApplicationsRun()
    try await standby.scaleDown()
    note(end: "scaled down")
    let resumed = try await takeOver(holder, start: 2)
    let stopped = try await next.wait(for: .appStopped).at
    narrator.check(
      resumed > stopped,
      "\(standby.name) is scaled down; \(holder.name) starts only after \(next.name) has exited")
    try await letApplicationsRun()
    try await active.scaleDown()
    note(end: "scaled down")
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

  /// The termination message of the Pod's last container that exited, without the grant's path.
  private func lastMessage(_ pod: RunningPod) -> String {
    String(pod.exits.last?.message.split(separator: " (").first ?? "")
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
    narrator.check(refusal.code == 403, "\(late.name) is refused:")
    narrator.quote(refusal.message)
    try await early.finish()
    note(end: "completed")
    narrator.say("\(early.name) completes")
    let successor = try await begin(late)
    let stopped = try await pod.wait(for: .appStopped)
    let admitted = try await successor.wait(for: .admitted)
    narrator.check(
      admitted.at > stopped.at, "\(late.name) was admitted only after \(early.name) had completed")
    try await late.finish()
    note(end: "completed")
    narrator.say("\(late.name) completes")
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
      "The Deployment \(manifest.name) wants 3 Pods, but the key \"\(key)\" has \(length) "
        + "permits (stale threshold: \(Self.staleSeconds) s)")
    let replicas = (0..<2).map { _ in cluster.kubelet.apply(manifest) }
    let frozen = try await run(replicas[0], key)
    let dying = try await run(replicas[1], key)
    let third = cluster.kubelet.apply(manifest)
    let refusal = try await third.refusal()
    narrator.check(refusal.code == 403, "the third Pod is refused:")
    narrator.quote(refusal.message)

    frozen.signalSidecars(.stop)
    narrator.say("the sidecar of \(frozen.name) freezes (SIGSTOP); its application keeps running")
    let newcomer = try await run(third, key)
    narrator.check(
      frozen.isAppRunning && dying.isAppRunning,
      "that permit was reclaimed from \(frozen.name), so three Pods run for now")
    try await letApplicationsRun()
    try await resumeFrozenSidecar(frozen, key, in: cluster)
    try await replace(dying, by: frozen, key)
    try await letApplicationsRun()
    try await third.scaleDown()
    note(endOf: newcomer, "scaled down")
    narrator.say("\(newcomer.name) is scaled down and releases its permit; `status` shows:")
    for line in try await status(key, in: cluster, output: "table") {
      narrator.plain(line.isEmpty ? "" : "          \(line)")
    }
    try await replicas[0].scaleDown()
    note(endOf: frozen, "scaled down")
  }

  private func run(_ workload: Workload, _ key: String) async throws -> RunningPod {
    let pod = try await workload.pod()
    runs.append(Run(pod: pod, key: key, token: nil, end: "-"))
    try await pod.wait(for: .appRunning)
    narrator.say("\(pod.name) gets a permit and runs")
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
      "the sidecar resumes and finds no free permit, so \(pod.name) is stopped (exit code 42)")
    let report = try await status(key, in: cluster, output: "json").joined()
    let overLength = try JSONValue(parsing: report).array?.first?["overLengthMilliseconds"]?.integer
    narrator.check(
      (overLength ?? 0) > 0,
      "the store recorded how long the extra Pod ran: "
        + brief(.milliseconds(overLength ?? 0)))
  }

  /// A node fails, and the waiting Pod gets its permit.
  private func replace(_ dying: RunningPod, by waiting: RunningPod, _ key: String) async throws {
    try await dying.killNode()
    note(endOf: dying, "node failed")
    narrator.say("the node of \(dying.name) fails")
    let died = try await dying.wait(for: .nodeDied)
    let running = try await waiting.wait(for: .appRunning, count: 2)
    runs.append(Run(pod: waiting, start: 2, key: key, token: nil, end: "-"))
    narrator.check(
      running.at > died.at,
      "\(waiting.name) gets that permit and runs again \(brief(running.at - died.at)) later")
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

  /// Checks that the holders of one lock never overlapped, and prints when each application ran.
  ///
  /// - Returns: Whether every check passed.
  private func summarize() -> Bool {
    narrator.title("Summary")
    let end = ContinuousClock.now
    var timeline = Timeline(total: end - narrator.start)
    var last: [String: (until: ContinuousClock.Instant, token: Int)] = [:]
    for run in runs {
      guard let from = time(of: .appRunning, in: run) else { continue }
      let until = time(of: .appStopped, in: run) ?? end
      timeline.rows.append(
        Timeline.Row(
          key: run.key, pod: run.pod.name, from: from - narrator.start,
          until: until - narrator.start, note: run.end))
      guard let token = run.token else { continue }
      if let before = last[run.key], from < before.until || token <= before.token {
        narrator.fail("\(run.pod.name) overlapped with its predecessor, or its token did not grow")
      }
      last[run.key] = (until, token)
    }
    let failures = narrator.failures
    if failures.isEmpty {
      narrator.plain(
        "  No two Pods held one lock at once, fencing tokens only increased, and no permit leaked.")
    } else {
      narrator.plain("  Failed checks:")
      for failure in failures { narrator.plain("  ✗ \(failure)") }
    }
    if !timeline.rows.isEmpty {
      narrator.title("When each application ran")
      for line in timeline.lines { narrator.plain("  \(line)") }
    }
    return failures.isEmpty
  }

  private func time(of event: PodEvent, in run: Run) -> ContinuousClock.Instant? {
    run.pod.events.filter { $0.event == event }.dropFirst(run.start - 1).first?.at
  }
}
