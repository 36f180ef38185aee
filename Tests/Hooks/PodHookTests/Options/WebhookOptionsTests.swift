import ServiceKit
import Testing

@testable import PodHook

@Suite struct WebhookOptionsTests {
  static let invalid = [
    InvalidOption("port", "65536", "a whole number from 0 to 65535"),
    InvalidOption("port", "https", "0 to 65535"),
    InvalidOption("port", "-1", "0 to 65535"),
    InvalidOption("metrics-bind-address", "8080", "host:port"),
    InvalidOption("health-probe-bind-address", "::1:80", "[::1]:port"),
    InvalidOption("certificate-mode", "auto", "files, self-managed"),
    InvalidOption("certificate-lifetime", "1s", "15s to"),
    InvalidOption("operator-view", "yes", "local, all, off"),
    InvalidOption("claim-seconds", "0", "1 to 3600"),
    InvalidOption("claim-seconds", "2m", "1 to 3600"),
    InvalidOption("lameduck", "3", "a duration such as 1m30s"),
    InvalidOption("lameduck", "301s", "0s to 5m"),
    InvalidOption("fence", "restartall", "auto, supervisor, restart-all, liveness, none"),
    InvalidOption("sidecar-image", "an image", "the name of an image"),
    InvalidOption("sidecar-image-pull-policy", "always", "Always, IfNotPresent, Never"),
    InvalidOption("sidecar-position", "middle", "first, last"),
    InvalidOption("sidecar-probe-port", "0", "1 to 65535"),
    InvalidOption("sidecar-cpu-request", "10 m", "a resource quantity"),
    InvalidOption("sidecar-cpu-limit", "-1", "a resource quantity"),
    InvalidOption("sidecar-memory-request", "32MB", "a resource quantity"),
    InvalidOption("sidecar-memory-limit", "٣٢Mi", "a resource quantity"),
    InvalidOption("sidecar-secret", "My_Secret", "the name of a Secret"),
    InvalidOption("sidecar-secret", "a..b", "the name of a Secret"),
    InvalidOption("sidecar-secret", "-a", "the name of a Secret"),
    InvalidOption("release-delay-seconds", "3601", "0 to 3600"),
    InvalidOption("lock-mode", "zookeeper", "redlock, etcd, kubernetes, memory"),
    InvalidOption("redis-addresses", "a:1,,b:1", "separated by commas"),
    InvalidOption("redis-addresses", "a:1,a:1", "different servers"),
    InvalidOption("redis-timeout", "0s", "1ms to 30s"),
    InvalidOption("redis-timeout", "31s", "1ms to 30s"),
    InvalidOption("redis-credentials-directory", "/nowhere/at/all", "a directory that exists"),
    InvalidOption("variant", "Blue", "a DNS label of at most 20 characters"),
    InvalidOption("variant", "-blue", "a DNS label"),
    InvalidOption("variant", "blue.green", "a DNS label"),
    InvalidOption("variant", "a\u{301}", "a DNS label"),
    InvalidOption("variant", "ａ", "a DNS label"),
    InvalidOption("variant", String(repeating: "a", count: 21), "a DNS label"),
  ]

  @Test(arguments: InvalidOption.batches(invalid))
  func invalidFlagsAreReportedWithValueAndAllowedValues(_ batch: [InvalidOption]) throws {
    InvalidOption.expect(try WebhookCommand.read(batch.map(\.description)).faults, batch)
  }

  @Test(arguments: InvalidOption.batches(invalid))
  func invalidVariablesAreReported(_ batch: [InvalidOption]) throws {
    let faults = try WebhookCommand.read([], InvalidOption.variables(batch)).faults
    InvalidOption.expect(faults, batch, areVariables: true)
  }

  @Test func allErrorsAreReportedTogether() throws {
    let faults = try WebhookCommand.read(
      ["--port", "x", "--fence", "y", "--lock-mode", "z"],
      ["VARIANT": "V", "SIDECAR_PROBE_PORT": "0", "METRICS_SECURE": "perhaps"]
    ).faults
    #expect(
      Set(faults.compactMap(\.option))
        == [
          "--port", "--fence", "--lock-mode", "--variant", "--sidecar-probe-port",
          "--metrics-secure",
        ])
  }

  @Test func aSelfManagedCAOutlivesItsCertificates() throws {
    let read = try WebhookCommand.read(["--certificate-mode=self-managed", "--ca-lifetime=2160h"])
    #expect(read.faults.map(\.option) == ["--ca-lifetime"])
  }

  @Test func theDefaults() throws {
    let read = try WebhookCommand.read([])
    #expect(read.faults == [])
    #expect(read.webhook.host == "0.0.0.0" && read.webhook.port == 9443)
    #expect(read.webhook.certificates == .files(directory: "/var/k8s-webhook-server/serving-certs"))
    #expect(read.webhook.metricsAddress == .tcp(host: "0.0.0.0", port: 8080))
    #expect(read.webhook.probeAddress == .tcp(host: "0.0.0.0", port: 8081))
    #expect(!read.webhook.isMetricsSecure)
    #expect(read.webhook.clientCAFile == nil)
    #expect(read.webhook.claimTTL == .seconds(120))
    let template = read.template
    #expect(template.image == "default:1" && template.imagePullPolicy == nil)
    #expect(
      template.usesNativeSidecar && template.position == .first && template.fence == .supervisor)
    #expect(template.probePort == 65531 && template.secret == nil)
    #expect(template.cpuRequest == "10m" && template.cpuLimit == nil)
    #expect(template.memoryRequest == "32Mi" && template.memoryLimit == "32Mi")
    #expect(read.releaseDelay == .zero)
    #expect(
      template.storeArguments == ["--lock-mode", "redlock", "--redis-addresses", "127.0.0.1:6379"])
    #expect(template.storePorts == [6379])
    #expect(read.variant == nil)
  }

  @Test func theFlagWinsOverTheVariable() throws {
    let read = try WebhookCommand.read(
      ["--port", "1", "--no-enable-sidecar-containers"],
      [
        "PORT": "2", "CERT_DIR": "/c", "ENABLE_SIDECAR_CONTAINERS": "true", "VARIANT": "blue",
        "SIDECAR_CPU_REQUEST": "1", "SIDECAR_POSITION": "last", "FENCE": "none",
        "METRICS_SECURE": "true", "CLAIM_SECONDS": "30", "CLIENT_CA_FILE": "/ca", "HOST": "",
      ])
    #expect(read.faults == [])
    #expect(read.webhook.port == 1 && read.webhook.certificates == .files(directory: "/c"))
    #expect(!read.template.usesNativeSidecar && read.template.cpuRequest == "1")
    #expect(read.template.position == .last && read.template.fence == .none)
    #expect(read.webhook.isMetricsSecure && read.webhook.claimTTL == .seconds(30))
    #expect(read.webhook.clientCAFile == "/ca" && read.webhook.host == "0.0.0.0")
    #expect(read.variant == "blue")
  }

  @Test(arguments: [
    ("auto", Fence.supervisor), ("supervisor", .supervisor), ("restart-all", .restartAll),
    ("liveness", .liveness),
    ("none", .none),
  ])
  func fences(text: String, fence: Fence) throws {
    #expect(try WebhookCommand.read(["--fence", text]).template.fence == fence)
  }

  @Test func guaranteedCPU() throws {
    #expect(try WebhookCommand.read([]).template.guaranteedCPU == "250m")
    #expect(
      try WebhookCommand.read(["--sidecar-guaranteed-cpu", "1"]).template.guaranteedCPU == "1")
  }

  @Test(arguments: [("10.0.0.1:6379", false), ("[::1]:6379", false), ("redis.store:6379", true)])
  func storeNeedsDNSOnlyForNames(address: String, isName: Bool) throws {
    let template = try WebhookCommand.read(["--redis-addresses", address]).template
    #expect(template.storeHasHostNames == isName)
  }

  @Test(arguments: ["0", "1", "10m", "0.5", "1.25", "500k", "64Mi", "1Gi", "1G"])
  func quantities(text: String) throws {
    let read = try WebhookCommand.read([
      "--sidecar-cpu-request", text, "--sidecar-cpu-limit", text,
    ])
    #expect(read.faults == [] && read.template.cpuLimit == text)
  }

  @Test func aRequestAboveItsLimitIsRefused() throws {
    let read = try WebhookCommand.read([
      "--sidecar-memory-request", "64Mi", "--sidecar-cpu-request", "1",
      "--sidecar-cpu-limit", "900m",
    ])
    #expect(
      read.faults.map(\.option) == ["--sidecar-memory-request", "--sidecar-cpu-request"])
    #expect(read.faults.first?.description.contains("--sidecar-memory-limit, 32Mi") == true)
  }

  @Test(arguments: ["a", "a1", "1", "blue-green", String(repeating: "a", count: 20)])
  func variants(text: String) throws {
    #expect(try WebhookCommand.read(["--variant", text]).variant == text)
  }
}
