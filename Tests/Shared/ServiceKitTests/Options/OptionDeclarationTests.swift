import ArgumentParser
import LocalServers
import ServiceKit
import Testing

private struct Options: ParsableArguments {
  enum Mode: String, CaseIterable { case redlock, etcd, memory }

  @Option("port", .integer(in: 1...9), help: "") var port = 3
  @Option("limit", .bytes(in: 1024...(1 << 30)), help: "") var limit: Int?
  @Option("key-prefix", .string, help: "") var prefix = "d"
  @Option("mode", .choice, help: "") var mode = Mode.redlock
  @Option("wait", .duration(in: .seconds(1)...(.seconds(3600))), help: "")
  var wait = Duration.seconds(1)
  @Option("pause-seconds", .seconds(in: 0...60), help: "") var pause = Duration.zero
  @Option("names", .strings, help: "") var names: [String] = []
  @Option("bind", .address, help: "") var bind = ListenAddress.abstract(name: "x")
  @Flag("fast", help: "") var isFast = false
  @Option("node", .string, help: "") var node: String?
  @Option("url", OptionFormat<String>(allowed: "a URL", isSensitive: true) { _ in nil }, help: "")
  var url: String?
  @Option(secret: "password", help: "") var password: Secret?

  func validate() {
    if let node, names.isEmpty {
      OptionContext.reject("node", value: node, allowed: "a node beside --names")
    }
  }
}

@Suite struct OptionDeclarationTests {
  private func parse(_ arguments: String..., environment: [String: String] = [:]) throws -> Options
  {
    try Options.parse(arguments, environment: environment)
  }

  private func errors(_ arguments: String..., environment: [String: String] = [:]) -> Set<String> {
    let error = #expect(throws: UsageError.self) {
      try Options.parse(arguments, environment: environment)
    }
    let lines = error?.errors.map(\.description) ?? []
    #expect(Set(lines).count == lines.count)
    return Set(lines)
  }

  @Test func prefersTheFlagThenTheEnvironmentThenTheDefault() throws {
    #expect(try parse("--port", "1", environment: ["PORT": "2"]).port == 1)
    #expect(try parse(environment: ["PORT": "2"]).port == 2)
    #expect(try parse().port == 3)
    #expect(try parse("--limit=1K", environment: ["LIMIT": "2K"]).limit == 1024)
    #expect(try parse(environment: ["LIMIT": "2KiB"]).limit == 2048)
    #expect(try parse().limit == nil)
    #expect(try !parse("--no-fast", environment: ["FAST": "yes"]).isFast)
  }

  @Test func aFlagOverridesAnInvalidVariable() throws {
    let options = try parse("--port=1", "--fast", environment: ["PORT": "tcp://a:1", "FAST": "?"])
    #expect(options.port == 1 && options.isFast)
  }

  @Test func anEmptyVariableIsNotSetButAnEmptyFlagIs() throws {
    #expect(try parse(environment: ["KEY_PREFIX": ""]).prefix == "d")
    #expect(try parse("--key-prefix", "").prefix == "")
  }

  @Test(arguments: [
    ("redis-addresses", "REDIS_ADDRESSES"), ("certDir", "CERT_DIR"), ("port", "PORT"),
    ("enable-http2", "ENABLE_HTTP2"), ("clientCAFile", "CLIENT_CA_FILE"),
    ("http2Port", "HTTP2_PORT"),
  ])
  func derivesEnvironmentVariableNames(option: String, variable: String) {
    #expect(EnvironmentName.variable(for: option) == variable)
  }

  @Test func readsEveryType() throws {
    let options = try parse(environment: [
      "MODE": "etcd", "WAIT": "1m30s", "PAUSE_SECONDS": "5", "NAMES": "a:1, b:2", "BIND": ":80",
      "FAST": "yes",
    ])
    #expect(options.mode == .etcd)
    #expect(options.wait == .seconds(90))
    #expect(options.pause == .seconds(5))
    #expect(options.names == ["a:1", "b:2"])
    #expect(options.bind == .tcp(host: "", port: 80))
    #expect(options.isFast)
  }

  @Test func reportsAllErrorsOnePerLine() {
    let lines = errors(
      "--port", "70000", "--names", "a,,b", "--bind", "nowhere", "--limit", "1", "--url", "secret",
      environment: ["MODE": "zoo\nkeeper", "WAIT": "soon", "FAST": "maybe", "NODE": "n1"])
    #expect(
      lines == [
        "--port: invalid value '70000'; allowed: a whole number from 1 to 9",
        "--limit: invalid value '1'; allowed: a size such as 512MiB, from 1KiB to 1GiB",
        "--mode (from the environment variable MODE): invalid value 'zoo keeper'; "
          + "allowed: redlock, etcd, memory",
        "--wait (from the environment variable WAIT): invalid value 'soon'; "
          + "allowed: a duration such as 1m30s or 500ms, from 1s to 1h",
        "--names: invalid value 'a,,b'; allowed: strings, separated by commas, none empty",
        "--bind: invalid value 'nowhere'; "
          + "allowed: host:port, [::1]:port, :port, unix:/path or unix:@name",
        "--fast (from the environment variable FAST): invalid value 'maybe'; "
          + "allowed: true or false",
        "--url: missing or invalid; allowed: a URL",
        "--node (from the environment variable NODE): invalid value 'n1'; "
          + "allowed: a node beside --names",
      ])
  }

  @Test(arguments: [
    "https://me:secret@host", "https://host/v1?key=secret", #"{"private_key": "secret"}"#,
    "-----BEGIN secret", "me:secret@host/v1", "host/v1?key=secret", "\n{secret",
  ])
  func errorsOmitValuesThatLookSecret(text: String) {
    #expect(
      errors(environment: ["MODE": text]) == [
        "--mode (from the environment variable MODE): missing or invalid; "
          + "allowed: redlock, etcd, memory"
      ])
  }

  @Test func longValuesAreCut() {
    let lines = errors("--port", String(repeating: "9", count: 5000))
    #expect(lines.count == 1 && lines.allSatisfy { $0.count < 400 })
  }

  @Test func secretsComeFromTheEnvironmentOrAFile() async throws {
    try await withTemporaryDirectory { directory in
      let file = directory + "/s"
      try writeFile("from-file\n", to: file)
      let variable = ["PASSWORD": "from-variable"]
      #expect(try parse(environment: variable).password?.reveal == "from-variable")
      #expect(try parse(environment: ["PASSWORD_FILE": file]).password?.reveal == "from-file")
      let fromFlag = try parse("--password-file", file, environment: variable).password
      #expect(fromFlag?.reveal == "from-file" && fromFlag?.file == file)
      #expect(try parse().password == nil)
    }
  }

  @Test func errorsDoNotRevealSecrets() async throws {
    try await withTemporaryDirectory { directory in
      let empty = directory + "/empty"
      try writeFile("\n", to: empty)
      let source = "--password-file (from the environment variable PASSWORD_FILE)"
      #expect(
        errors(environment: ["PASSWORD": "hunter2", "PASSWORD_FILE": empty])
          == ["\(source): missing or invalid; allowed: either PASSWORD or PASSWORD_FILE, not both"])
      #expect(
        errors(environment: ["PASSWORD_FILE": empty])
          == ["\(source): invalid value '\(empty)'; allowed: a file that can be read (it is empty)"]
      )
      let missing =
        "--password-file: invalid value '\(directory)/missing'; "
        + "allowed: a file that can be read (no such file or directory)"
      #expect(errors("--password-file", directory + "/missing") == [missing])
    }
  }

  @Test func secretsDoNotPrint() {
    let secret = Secret("hunter2")
    var dumped = ""
    dump([secret], to: &dumped)
    #expect(!"\(secret) \([secret]) \(String(reflecting: secret)) \(dumped)".contains("hunter2"))
  }

  @Test func theEnvironmentOfTheProcessIsRead() {
    #expect(ProcessEnvironment.current["PATH"]?.isEmpty == false)
  }
}
