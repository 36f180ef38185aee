import JSON
import Testing

@testable import HookAdmission
@testable import PodInjection

@Suite struct FirstProcessTests {
  @Test(arguments: [
    "grep -q nginx /proc/1/cmdline", "test \"$(cat /proc/1/comm)\" = java", "ls /proc/1/fd | wc -l",
    "true && ps -p 1 -o comm= | grep app", "/usr/bin/jcmd 1 VM.uptime", "pgrep -P 1 worker",
    "if [ $$$$ -eq 1 ]; then exec app; fi", "readlink /proc/1/exe",
  ])
  func aLookAtTheFirstProcessIsFound(script: String) {
    #expect(FirstProcess.isUsed(in: ["sh", "-c", script]))
  }

  @Test(arguments: [
    "echo done >/proc/1/fd/1", "kill -HUP 1", "grep docker /proc/1/cgroup", "ps aux | head -n 1",
    "pgrep app || exit 1", "cat /proc/12/status", "sleep 1", "pgrep app >/dev/null 2>&1",
    "pgrep app 1>/dev/null",
  ])
  func otherUsesAreHarmless(script: String) {
    #expect(!FirstProcess.isUsed(in: ["sh", "-c", script]))
  }

  @Test(arguments: [false, true])
  func aProbeGetsAWarningUnlessTheApplicationWasNeverFirst(sharesNamespace: Bool) async throws {
    let probe: JSONValue = ["exec": ["command": ["grep", "app", "/proc/1/cmdline"]]]
    let pod = Pods.app(
      ["livenessProbe": probe], spec: ["shareProcessNamespace": .bool(sharesNamespace)])
    let warnings = try await AdmissionFixture().warnings(forTemplate: pod)
    #expect(
      warnings.count { $0.contains("container app takes PID 1") } == (sharesNamespace ? 0 : 1))
  }
}
