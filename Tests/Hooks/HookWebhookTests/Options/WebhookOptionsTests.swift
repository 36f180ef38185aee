import PodInjection
import ServiceKit
import Testing

@testable import HookTestSupport
@testable import HookWebhook
@testable import StoreAccess

@Suite struct WebhookOptionsTests {
  static let invalid = [
    InvalidOption("port", "65536", "a whole number from 0 to 65535"),
    InvalidOption("port", "https", "0 to 65535"),
    InvalidOption("port", "-1", "0 to 65535"),
    InvalidOption("monitor-address", "8080", "host:port"),
    InvalidOption("probe-address", "::1:80", "[::1]:port"),
    InvalidOption("certificate-mode", "auto", "files, self-managed"),
    InvalidOption("operator-view", "yes", "local, all, off"),
    InvalidOption("claim-seconds", "0", "1 to 3600"),
    InvalidOption("claim-seconds", "2m", "1 to 3600"),
    InvalidOption("lameduck", "3", "a duration such as 1m30s"),
    InvalidOption("lameduck", "301s", "0s to 5m"),
    InvalidOption("sidecar-image", "an image", "the name of an image"),
    InvalidOption("sidecar-image-pull-policy", "always", "Always, IfNotPresent, Never"),
    InvalidOption("sidecar-position", "middle", "first, last"),
    InvalidOption("sidecar-cpu-request", "10 m", "a resource quantity"),
    InvalidOption("sidecar-cpu-limit", "-1", "a resource quantity"),
    InvalidOption("sidecar-memory-request", "32MB", "a resource quantity"),
    InvalidOption("sidecar-memory-limit", "٣٢Mi", "a resource quantity"),
    InvalidOption("sidecar-secret", "My_Secret", "the name of a Secret"),
    InvalidOption("sidecar-secret", "a..b", "the name of a Secret"),
    InvalidOption("sidecar-secret", "-a", "the name of a Secret"),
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
    InvalidOption.expect(try LockWebhookCommand.faults(batch.map(\.description)), batch)
  }

  @Test(arguments: InvalidOption.batches(invalid))
  func invalidVariablesAreReported(_ batch: [InvalidOption]) throws {
    let faults = try LockWebhookCommand.faults([], InvalidOption.variables(batch))
    InvalidOption.expect(faults, batch, areVariables: true)
  }

  @Test func allErrorsAreReportedTogether() throws {
    let faults = try LockWebhookCommand.faults(
      ["--port", "x", "--operator-view", "y", "--lock-mode", "z"],
      ["VARIANT": "V", "STORE_PORT": "0", "METRICS_SECURE": "perhaps"]
    )
    #expect(
      Set(faults.compactMap(\.option))
        == [
          "--port", "--operator-view", "--lock-mode", "--variant", "--store-port",
          "--metrics-secure",
        ])
  }

  @Test func theDefaults() throws {
    let read = try LockWebhookCommand.read([])
    #expect(read.webhook.host == "0.0.0.0" && read.webhook.port == 9443)
    #expect(read.webhook.certificates.mode == .files)
    #expect(read.webhook.certificates.directory == "/var/k8s-webhook-server/serving-certs")
    #expect(read.webhook.monitorAddress == .tcp(host: "0.0.0.0", port: 8080))
    #expect(read.webhook.probeAddress == .tcp(host: "0.0.0.0", port: 8081))
    #expect(!read.webhook.isMetricsSecure)
    #expect(read.webhook.clientCAFile == nil && !read.webhook.isControllerEnabled)
    #expect(read.webhook.claimTTL == .seconds(120))
    let template = read.template
    #expect(
      template.image == "localhost/hippocampus/exactly-one-pod-hook:dev"
        && template.imagePullPolicy == nil)
    #expect(
      template.usesNativeSidecar && template.position == .first)
    #expect(template.probePort == 65531 && template.secret == nil)
    #expect(template.cpuRequest == "10m" && template.cpuLimit == nil)
    #expect(template.defaultCPULimit == "250m")
    #expect(template.memoryRequest == "32Mi" && template.memoryLimit == "32Mi")
    #expect(
      template.storeArguments == ["--lock-mode", "redlock", "--redis-addresses", "127.0.0.1:6379"])
    #expect(read.store.sidecarAccess.ports.sorted() == [6379])
    #expect(read.webhook.variant == nil)
  }

  @Test func theFlagWinsOverTheVariable() throws {
    let read = try LockWebhookCommand.read(
      ["--port", "1", "--no-enable-sidecar-containers"],
      [
        "PORT": "2", "CERT_DIR": "/c", "ENABLE_SIDECAR_CONTAINERS": "true", "VARIANT": "blue",
        "SIDECAR_CPU_REQUEST": "1", "SIDECAR_POSITION": "last",
        "METRICS_SECURE": "true", "CLAIM_SECONDS": "30", "CLIENT_CA_FILE": "/ca", "HOST": "",
      ])
    #expect(read.webhook.port == 1 && read.webhook.certificates.directory == "/c")
    #expect(!read.template.usesNativeSidecar && read.template.cpuRequest == "1")
    #expect(read.template.position == .last)
    #expect(read.webhook.isMetricsSecure && read.webhook.claimTTL == .seconds(30))
    #expect(read.webhook.clientCAFile == "/ca" && read.webhook.host == "0.0.0.0")
    #expect(read.webhook.variant == "blue")
  }

  @Test(arguments: [("10.0.0.1:6379", false), ("[::1]:6379", false), ("redis.store:6379", true)])
  func storeNeedsDNSOnlyForNames(address: String, isName: Bool) throws {
    let template = try LockWebhookCommand.read(["--redis-addresses", address]).template
    #expect(template.storeHasHostNames == isName)
  }

  @Test(arguments: ["0", "1", "10m", "0.5", "1.25", "500k", "64Mi", "1Gi", "1G"])
  func quantities(text: String) throws {
    let read = try LockWebhookCommand.read([
      "--sidecar-cpu-request", text, "--sidecar-cpu-limit", text,
    ])
    #expect(read.template.cpuLimit == text)
  }

  @Test func aRequestAboveItsLimitIsRefused() throws {
    let faults = try LockWebhookCommand.faults([
      "--sidecar-memory-request", "64Mi", "--sidecar-cpu-request", "1",
      "--sidecar-cpu-limit", "900m",
    ])
    #expect(
      faults.map(\.option) == ["--sidecar-memory-request", "--sidecar-cpu-request"])
    #expect(faults.first?.description.contains("--sidecar-memory-limit, 32Mi") == true)
  }

  @Test(arguments: ["a", "a1", "1", "blue-green", String(repeating: "a", count: 20)])
  func variants(text: String) throws {
    #expect(try LockWebhookCommand.read(["--variant", text]).webhook.variant == text)
  }
}
