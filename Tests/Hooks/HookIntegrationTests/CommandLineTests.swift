import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The output and exit codes of the commands.
@Suite(.serialized) struct CommandLineTests {
  private func run(
    _ arguments: [String], environment: [String: String] = [:]
  ) async throws -> FinishedCommand {
    try await withLocalProcesses { try await $0.run(arguments, environment: environment) }
  }

  private let sidecar = ["sidecar", "ns/key", "token", "--redis-addresses", "127.0.0.1:1"]
  private let pod = ["POD_UID": "uid-1", "POD_NAME": "pod-1"]

  @Test(arguments: [
    [], ["webhook"], ["sidecar"], ["status"], ["release"], ["sidecar", "check"],
  ])
  func helpAndVersionAreAlwaysAvailable(_ command: [String]) async throws {
    let help = try await run(command + ["--help"])
    #expect(help.status == .exited(0))
    #expect(help.text.contains("USAGE: exactly-one-pod-hook"))
    let version = try await run(command + ["--version"])
    #expect(version.status == .exited(0))
    #expect(version.lines.count == 1 && version.text.contains("."), "\(version.text)")
  }

  @Test func sidecarHelpShowsTheDefaultSubcommand() async throws {
    let help = try await run(["sidecar", "--help"])
    for text in [
      "sidecar <key> <token>", "--expiration-seconds", "--redis-addresses",
      "sidecar check --probe-address",
    ] { #expect(help.text.contains(text), "\(text): \(help.text)") }
    #expect(try await run(["sidecar", "-h"]).text == help.text)
  }

  struct InvalidOptionCase: Sendable, CustomTestStringConvertible {
    let arguments: [String]
    let mentions: [String]
    var environment: [String: String] = [:]

    var testDescription: String { arguments.joined(separator: " ") + "\(environment)" }
  }

  @Test(arguments: [
    InvalidOptionCase(
      arguments: ["webhook", "--port", "70000"], mentions: ["--port", "'70000'", "0 to 65535"]),
    InvalidOptionCase(
      arguments: ["status", "key-without-namespace"],
      mentions: ["KEY", "'key-without-namespace'", "<namespace>/<key>"]),
    InvalidOptionCase(
      arguments: ["status", "--output", "text"],
      mentions: ["--output", "'text'", "table, wide, json"]),
    InvalidOptionCase(
      arguments: ["status", "--lock-mode", "paper"],
      mentions: ["--lock-mode", "'paper'", "redlock"]),
    InvalidOptionCase(
      arguments: ["release", "ns/key"], mentions: ["--value TOKEN or --force is missing"]),
    InvalidOptionCase(
      arguments: ["release", "ns/key", "--value", "x", "--force"],
      mentions: ["--value and --force are mutually exclusive"]),
    InvalidOptionCase(
      arguments: ["sidecar", "ns/key", "token"], mentions: ["POD_UID"], environment: ["POD_UID": ""]
    ),
    InvalidOptionCase(
      arguments: ["webhook"], mentions: ["--port", "PORT", "'x'", "0 to 65535"],
      environment: ["PORT": "x"]),
    InvalidOptionCase(arguments: ["webhook", "--no-such-option"], mentions: ["--no-such-option"]),
    InvalidOptionCase(arguments: ["no-such-command"], mentions: ["no-such-command"]),
    InvalidOptionCase(arguments: ["sidecar"], mentions: ["<key>"]),
  ])
  func invalidOptionExitsWith64AndOneLine(_ wrong: InvalidOptionCase) async throws {
    let result = try await run(wrong.arguments, environment: wrong.environment)
    #expect(result.status == .exited(64))
    #expect(result.lines.count == 1, "\(result.text)")
    for text in wrong.mentions { #expect(result.text.contains(text), "\(result.text)") }
  }

  @Test func allErrorsAreReportedTogetherWithoutSecrets() async throws {
    let result = try await run(
      [
        "webhook", "--port", "x", "--lameduck", "y", "--operator-view", "z", "--redis-timeout",
        "0s",
        "--redis-addresses", "redis://user:hunter2@host:1", "--log-level", "loud",
      ], environment: ["VARIANT": "Not A Label"])
    #expect(result.status == .exited(64))
    #expect(result.lines.count == 7, "\(result.text)")
    for option in [
      "--port", "--lameduck", "--operator-view", "--redis-timeout", "--redis-addresses",
      "--log-level",
      "VARIANT",
    ] { #expect(result.lines.count { $0.contains(option) } == 1, "\(option): \(result.text)") }
    #expect(!result.text.contains("hunter2"))
  }

  @Test func missingCertificateDirectorySuggestsAFix() async throws {
    let result = try await run([
      "webhook", "--certDir", "/no/such/directory", "--port", "0", "--lock-mode", "memory",
      "--monitor-address", "127.0.0.1:0", "--probe-address", "127.0.0.1:0",
    ])
    expectPlainFailure(result, mentions: ["/no/such/directory/tls.crt", "mount a Secret"])
  }

  @Test(arguments: ["--port", "--monitor-address", "--probe-address"])
  func portInUseSuggestsAFix(_ option: String) async throws {
    try await withLocalProcesses { processes in
      let redis = try await RedisServer.start(in: processes)
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      var options = [
        "--host": "127.0.0.1", "--port": "0", "--monitor-address": "127.0.0.1:0",
        "--probe-address": "127.0.0.1:0", "--certDir": certificates.directory,
        "--lock-mode": "memory",
      ]
      options[option] = option == "--port" ? "\(redis.port)" : redis.address
      let result = try await processes.run(["webhook"] + options.flatMap { [$0.key, $0.value] })
      expectPlainFailure(result, mentions: ["\(redis.port)", "in use", option])
    }
  }

  @Test func probePortInUseSuggestsAFix() async throws {
    try await withLocalProcesses { processes in
      let redis = try await RedisServer.start(in: processes)
      let result = try await processes.run(
        sidecar + ["--probe-address", redis.address], environment: pod)
      expectPlainFailure(result, mentions: ["\(redis.port)", "in use", "--probe-address"])
    }
  }

  /// Expects exit code 1 and a one-line message in addition to the JSON logs.
  private func expectPlainFailure(_ result: FinishedCommand, mentions: [String]) {
    #expect(result.status == .exited(1))
    let plain = result.lines.filter { !$0.hasPrefix("{") }
    #expect(plain.count == 1 && plain.first?.hasPrefix("error: ") == true, "\(result.text)")
    for text in mentions { #expect(plain.first?.contains(text) == true, "\(result.text)") }
  }

  @Test(arguments: [["status"], ["status", "ns/key"], ["release", "ns/key", "--force"]])
  func withoutRedisTheCommandsFail(_ arguments: [String]) async throws {
    let address = "127.0.0.1:\(try FreePort.next())"
    let result = try await run(arguments + ["--redis-addresses", address])
    expectPlainFailure(result, mentions: [address])
  }

  @Test(arguments: ["127.0.0.1:", "[::1]:", "unix:@nobody-", "unix:/tmp/nobody-"])
  func checkReportsThatNothingIsListening(_ start: String) async throws {
    let address = "\(start)\(try FreePort.next())"
    let result = try await run(["sidecar", "check", "--probe-address", address, "--path", "/held"])
    expectPlainFailure(
      result, mentions: ["no response from the sidecar at \(address): nothing is listening"])
  }

  @Test func withoutRedisASidecarKeepsItsGateClosedAndKeepsTrying() async throws {
    try await withLocalProcesses { processes in
      let redis = try await RedisServer.start(in: processes)
      try await redis.kill()
      let port = try FreePort.next()
      let process = try await processes.start(
        LocalProcess.Command(
          name: "sidecar", executable: HookExecutables.built[.exactlyOne],
          arguments: [
            "sidecar", "ns/key", "token", "--redis-addresses", redis.address, "--probe-address",
            "127.0.0.1:\(port)", "--shared-directory", processes.newDirectory("shared"),
          ], environment: pod))
      try await eventually("it tried twice") {
        let failures = process.output.count { $0.contains("lock could not be read") }
        return failures >= 2 ? true : nil
      }
      let check = ["sidecar", "check", "--probe-address", "127.0.0.1:\(port)", "--path"]
      let id = "3c469e9d6c5875d3"
      let closed = try await processes.run(check + ["/startupz/\(id)"])
      #expect(closed.status == .exited(1))
      #expect(closed.text == "503 waiting for the lock")
      #expect(try await processes.run(check + ["/startupz/0"]).text.hasPrefix("404 "))
      try await redis.restart()
      try await withDeadline(.seconds(120), "the gate opens") {
        try await process.line(containing: "gate opened")
      }
      let open = try await processes.run(check + ["/startupz/\(id)"])
      #expect(open.text == "200 open")
      #expect(try await processes.run(check + ["/held/\(id)"]).status == .exited(0))
      process.signal(.terminate)
      #expect(try await process.waitForExit() == .exited(0))
    }
  }
}
