// swift-tools-version: 6.2
import PackageDescription

// The diagram in docs/design/architecture.md says what a module may import; `make lint` checks it.
// A target's first argument is its folder in Sources/ or Tests/.

/// The released programs that have an image.
let executables = [
  "exactly-one-pod-hook", "at-least-semaphore-pod-hook", "cortex-api", "http-kvs", "redis-proxy",
  "exporter-merger", "chrome-devtools-protocol-server",
]

/// The executables that the Python tests start. scripts/build/swiftpm sets `SELECTED_PROGRAMS`.
let selectedPrograms =
  names(in: "SELECTED_PROGRAMS")
  ?? executables + ["admission-constant", "exposition-parse", "provider-constant", "s3-constant"]
  + (Context.environment["ENABLE_TESTING"] == nil ? [] : ["simulator"])

// MARK: - Shared

let shared: [Target] = [
  .target(name: "CLinux", path: "Sources/Shared/CLinux"),
  .target(name: "CZlib", path: "Sources/Shared/CZlib", linkerSettings: [.linkedLibrary("z")]),
  .systemLibrary(name: "CExpat", path: "Sources/Shared/CExpat"),
  library("Shared/Core", ["CLinux", .nioCore, .nioPosix]),
  library("Shared/JSON", []),
  library("Shared/XML", ["CExpat"]),
  library("Shared/Prometheus", []),
  library("Shared/Gzip", ["CZlib"]),
  library(
    "Shared/ServiceKit",
    [
      "CLinux", "HTTPServer", "JSON", "Prometheus", .arguments, .lifecycle, .logging, .metrics,
      .nioHTTP1, .unixSignals,
    ]),
  library("Shared/StatusPage", ["ServiceKit", .crypto]),
  library("Shared/TLS", ["ServiceKit", .certificateReloading, .nioSSL]),
  library("Shared/ClientTLS", ["Core", .nioSSL]),
  library("Shared/OTLP", ["HTTPClient", "ServiceKit", .tracing]),
  library("Shared/HTTPServer", ["Core", .lifecycle, .logging, .nioHTTP1]),
  library("Shared/HTTPClient", ["ClientTLS", "Core", .nioHTTP1, .nioSSL]),
  library("Shared/CloudCredentials", ["HTTPClient", "ServiceKit", "XML", .crypto]),
  library("Shared/WebSocket", ["HTTPClient", .crypto, .nioWebSocket]),
  library("Shared/Redis", ["ClientTLS", "Core", .crypto, .lifecycle, .logging, .nioSSL]),
  library("Shared/ChromeDevTools", ["JSON", "WebSocket", .nioWebSocket]),

  tests("Shared/Core"),
  tests("Shared/JSON", ["JSONPatchSupport"]),
  tests("Shared/Prometheus"),
  tests("Shared/Gzip"),
  tests("Shared/ServiceKit"),
  tests("Shared/TLS"),
  tests("Shared/OTLP"),
  tests("Shared/HTTPServer"),
  tests("Shared/HTTPClient"),
  tests("Shared/CloudCredentials"),
  tests("Shared/WebSocket", [.nioWebSocket]),
  tests("Shared/Redis"),
  tests("Shared/ChromeDevTools", ["DevToolsTestSupport"]),
  integrationTests("Shared/ChromeDevTools", ["DevToolsTestSupport"]),
]

// MARK: - Components

let hooks: [Target] = [
  .systemLibrary(name: "CLibYAML", path: "Sources/Hooks/CLibYAML"),
  library("Hooks/ImageRegistry", ["CloudCredentials", .crypto, .logging]),
  library(
    "Hooks/Kubernetes", ["CLibYAML", "HTTPClient", "JSON", .crypto, .heap, .lifecycle, .logging]),
  library(
    "Hooks/EtcdClient", exclude: ["Protocol"],
    ["Core", .grpc, .grpcProtobuf, .grpcTransport, .lifecycle, .logging, .nioSSL, .protobuf]),
  optimized(library("Hooks/GrantFile", [])),
  library("Hooks/PodContract", ["GrantFile", "ServiceKit", .crypto]),
  library("Hooks/PodInjection", ["PodContract"]),
  library("Hooks/Coordination", ["EtcdClient", "Kubernetes", "PodContract", "Redis", .metrics]),
  library("Hooks/StoreAPI", ["Coordination", "HTTPClient", "HTTPServer", "TLS", .cryptoExtras]),
  library("Hooks/StoreAccess", ["Coordination"]),
  library("Hooks/HookSidecar", ["CLinux", "StoreAccess", "StoreAPI"]),
  library("Hooks/HookStatus", ["Coordination", "StatusPage"]),
  library("Hooks/HookCommands", ["HookStatus", "StoreAccess"]),
  library("Hooks/HookFacts", ["HookStatus", "PodInjection", "StoreAPI"]),
  library("Hooks/HookController", ["HookFacts"]),
  library("Hooks/HookAdmission", ["HookFacts", "ImageRegistry", "OTLP", "StoreAccess"]),
  library("Hooks/HookWebhook", ["HookAdmission", "HookController", .x509]),
  .systemLibrary(name: "CSupervisor", path: "Sources/Hooks/CSupervisor"),
  optimized(staticExecutable("Hooks/pod-supervisor", ["CSupervisor", "GrantFile"])),
  // Building a hook also builds the supervisor, which is part of its image.
  executable(
    "Hooks/exactly-one-pod-hook", ["HookCommands", "HookSidecar", "HookWebhook", "pod-supervisor"]),
  executable(
    "Hooks/at-least-semaphore-pod-hook",
    ["HookCommands", "HookSidecar", "HookWebhook", "pod-supervisor"]),

  tests("Hooks/ImageRegistry", [.crypto]),
  tests("Hooks/GrantFile"),
  tests("Hooks/Kubernetes", fixtures: true, ["JSONPatchSupport"]),
  tests("Hooks/EtcdClient"),
  tests("Hooks/Coordination"),
  tests("Hooks/StoreAPI", ["HookTestSupport"]),
  tests("Hooks/HookSidecar", ["HookTestSupport"]),
  // These also test HookCommands.
  tests("Hooks/HookStatus", ["HookCommands", "HookTestSupport"]),
  // These also test the modules that the webhook assembles, which share their fixtures, and that a
  // sidecar reads what the webhook wrote.
  tests(
    "Hooks/HookWebhook", fixtures: true, ["HookSidecar", "HookTestSupport", "JSONPatchSupport"]),

  integrationTests("Hooks/ImageRegistry", [.crypto]),
  integrationTests("Hooks/EtcdClient"),
  integrationTests("Hooks/Coordination", ["RedisModel"]),
  integrationTests("Hooks/HookWebhook", ["HookTestSupport"]),
]

let cortex: [Target] = [
  library("Cortex/LLMProtocols", ["Core", "JSON"]),
  library("Cortex/Agent", ["Core", "LLMProtocols", .crypto, .logging]),
  library(
    "Cortex/WebTools",
    ["Agent", "ChromeDevTools", "Gzip", "ServiceKit", .cryptoExtras, .subprocess]),
  library("Cortex/Providers", ["CloudCredentials", "LLMProtocols", "OTLP", "WebSocket"]),
  library("Cortex/Accounting", ["Providers", "Redis", .jwtKit]),
  library("Cortex/Streaming", ["Accounting", "HTTPServer"]),
  library("Cortex/AgentService", ["Streaming", "WebTools"]),
  library("Cortex/Gateway", ["AgentService", "StatusPage"]),
  executable("Cortex/cortex-api", ["Gateway"]),

  tests("Cortex/LLMProtocols", fixtures: true),
  tests("Cortex/Agent"),
  tests("Cortex/WebTools", ["DevToolsTestSupport"]),
  tests("Cortex/Providers"),
  tests("Cortex/Accounting"),
  tests("Cortex/Streaming"),
  tests("Cortex/Gateway"),
  integrationTests("Cortex/WebTools", ["DevToolsTestSupport"]),
]

let kvs: [Target] = [
  .systemLibrary(name: "CXXHash", path: "Sources/KVS/CXXHash"),
  .target(name: "CXXHashDispatch", path: "Sources/KVS/CXXHashDispatch"),
  library(
    "KVS/ObjectStore",
    [
      "CLinux", "CloudCredentials", "CXXHash", "CXXHashDispatch", "CZlib", .crypto, .lifecycle,
      .logging,
    ]),
  library("KVS/BazelCache", exclude: ["Protocol"], ["ObjectStore", .protobuf]),
  library("KVS/KeyValueServer", ["BazelCache", "HTTPServer", "OTLP", "ServiceKit"]),
  executable("KVS/http-kvs", ["KeyValueServer"]),

  tool("Tests/KVS/file-store-worker", ["ObjectStore"]),
  tests("KVS/ObjectStore", ["BazelCache", "file-store-worker"]),
  tests("KVS/KeyValueServer"),
  integrationTests("KVS/ObjectStore"),
]

let redisProxy: [Target] = [
  library("RedisProxy/RedisCommands", ["Redis"]),
  library("RedisProxy/RedisUpstream", ["RedisCommands", "ServiceKit"]),
  library("RedisProxy/RedisTopology", ["RedisUpstream"]),
  library("RedisProxy/RedisProxy", ["RedisTopology", "TLS"]),
  executable("RedisProxy/redis-proxy", ["RedisProxy"]),

  tests("RedisProxy/RedisProxy"),
]

let exporterMerger: [Target] = [
  library("ExporterMerger/ExpositionFormats", ["Prometheus"]),
  library(
    "ExporterMerger/ExporterMerger",
    ["ExpositionFormats", "Gzip", "HTTPClient", "HTTPServer", "ServiceKit"]),
  executable("ExporterMerger/exporter-merger", ["ExporterMerger"]),

  tests("ExporterMerger/ExpositionFormats", fixtures: true),
  tests("ExporterMerger/ExporterMerger"),
]

let chromiumServer: [Target] = [
  library(
    "ChromiumServer/ChromiumServer",
    ["ChromeDevTools", "HTTPServer", "ServiceKit", .nioSOCKS, .subprocess]),
  executable("ChromiumServer/chrome-devtools-protocol-server", ["ChromiumServer"]),

  tests("ChromiumServer/ChromiumServer"),
]

// MARK: - Test support and benchmarks

let support: [Target] = [
  supportLibrary("LocalServers", ["Core", .subprocess, .x509]),
  supportLibrary("DevToolsTestSupport", ["ChromeDevTools", "TestSupport"]),
  supportLibrary("HookTestSupport", ["Coordination"]),
  supportLibrary("JSONPatchSupport", ["JSON"]),
  .systemLibrary(name: "CLua", path: "Tests/Support/CLua"),
  supportLibrary("RedisModel", resources: [.embedInCode("commands.lua")], ["CLua", "Redis"]),
  supportLibrary("TestSupport", ["JSON", "LocalServers", "WebSocket", .crypto, .nioEmbedded]),
  // `swift build` takes one product, so this empty library stands for several executables.
  supportLibrary("SelectedPrograms", selectedPrograms.map { .target(name: $0) }),
  // Building the tests also builds the executables. This small target depends on them, because SwiftPM
  // recompiles a test target whenever one of its executables is linked again.
  tests("Support/TestSupport", ["SelectedPrograms"]),

  tool("Benchmarks/admission-constant", ["HTTPServer", "TLS", .unixSignals]),
  tool("Benchmarks/exposition-parse", ["ExpositionFormats"]),
  tool("Benchmarks/provider-constant", [.nioCore, .nioPosix]),
  tool("Benchmarks/s3-constant", [.nioCore, .nioPosix]),
]

/// These use internal types, which only a build with `-enable-testing` allows. The scripts that make
/// such builds set `ENABLE_TESTING`, so that `swift build -c release` works without them.
let testable: [Target] = [
  .target(name: "CSimulator", path: "Tests/Hooks/Simulator/CSimulator"),
  withSimulatedRuntime(
    tool(
      "Tests/Hooks/Simulator/simulator",
      [
        "CSimulator", "HookSidecar", "HookWebhook", "JSONPatchSupport", "RedisModel", .heap,
        .nioEmbedded,
      ])),

  .target(
    name: "FuzzTargets",
    dependencies: [
      "BazelCache", "CSupervisor", "ExpositionFormats", "Gateway", "HookTestSupport",
      "HookWebhook", "JSONPatchSupport",
    ],
    path: "Tests/Fuzzing/FuzzTargets", swiftSettings: settings()),
  .systemLibrary(name: "CLibFuzzer", path: "Tests/Fuzzing/CLibFuzzer"),
  withSanitizerRuntimes(tool("Tests/Fuzzing/fuzzer", ["CLibFuzzer", "FuzzTargets"])),
  tests("Fuzzing/FuzzTargets"),
]

// MARK: - The package

let package = Package(
  name: "hippocampus",
  products: (executables + ["pod-supervisor"]).map { .executable(name: $0, targets: [$0]) },
  dependencies: [
    github("apple/swift-argument-parser", "1.8.2"),
    github("apple/swift-certificates", "1.21.1"),
    github("apple/swift-collections", "1.6.0"),
    github("apple/swift-crypto", "4.5.2"),
    github("apple/swift-distributed-tracing", "1.7.3"),
    github("apple/swift-log", "1.16.2"),
    github("apple/swift-metrics", "2.13.0"),
    github("apple/swift-nio", "2.101.2"),
    github("apple/swift-nio-extras", "1.35.2"),
    github("apple/swift-nio-ssl", "2.37.6"),
    github("apple/swift-protobuf", "1.39.0", traits: []),
    github("grpc/grpc-swift-2", "2.4.3"),
    github("grpc/grpc-swift-nio-transport", "2.9.2"),
    github("grpc/grpc-swift-protobuf", "2.4.1"),
    github("swift-server/swift-service-lifecycle", "2.13.0"),
    github("swiftlang/swift-subprocess", "1.0.2", traits: []),
    github("vapor/jwt-kit", "5.7.1"),
  ],
  targets: addingIndirectDependencies(
    to: [
      shared, hooks, cortex, kvs, redisProxy, exporterMerger, chromiumServer, support,
      Context.environment["ENABLE_TESTING"] == nil ? [] : testable,
    ]
    .flatMap { $0 }.filter(isSelected)),
  swiftLanguageModes: [.v6]
)

extension Target.Dependency {
  static let arguments = product("ArgumentParser", "swift-argument-parser")
  static let certificateReloading = product("NIOCertificateReloading", "swift-nio-extras")
  static let crypto = product("Crypto", "swift-crypto")
  static let cryptoExtras = product("CryptoExtras", "swift-crypto")
  static let grpc = product("GRPCCore", "grpc-swift-2")
  static let grpcProtobuf = product("GRPCProtobuf", "grpc-swift-protobuf")
  static let grpcTransport = product("GRPCNIOTransportHTTP2Posix", "grpc-swift-nio-transport")
  static let heap = product("HeapModule", "swift-collections")
  static let jwtKit = product("JWTKit", "jwt-kit")
  static let lifecycle = product("ServiceLifecycle", "swift-service-lifecycle")
  static let logging = product("Logging", "swift-log")
  static let metrics = product("Metrics", "swift-metrics")
  static let nioCore = product("NIOCore", "swift-nio")
  static let nioEmbedded = product("NIOEmbedded", "swift-nio")
  static let nioHTTP1 = product("NIOHTTP1", "swift-nio")
  static let nioPosix = product("NIOPosix", "swift-nio")
  static let nioSOCKS = product("NIOSOCKS", "swift-nio-extras")
  static let nioSSL = product("NIOSSL", "swift-nio-ssl")
  static let nioWebSocket = product("NIOWebSocket", "swift-nio")
  static let protobuf = product("SwiftProtobuf", "swift-protobuf")
  static let subprocess = product("Subprocess", "swift-subprocess")
  static let tracing = product("Tracing", "swift-distributed-tracing")
  static let unixSignals = product("UnixSignals", "swift-service-lifecycle")
  static let x509 = product("X509", "swift-certificates")

  private static func product(_ name: String, _ package: String) -> Self {
    .product(name: name, package: package)
  }
}

// MARK: - Helpers

/// The words in an environment variable, or nil if it is not set.
func names(in variable: String) -> [String]? {
  Context.environment[variable]?.split(separator: " ").map(String.init)
}

/// Leaves out the test targets that `SELECTED_TESTS` does not name, if it is set. SwiftPM can only build
/// all test targets of a package. The one that builds the executables always stays.
func isSelected(_ target: Target) -> Bool {
  guard target.type == .test, let selected = names(in: "SELECTED_TESTS") else { return true }
  return selected.contains(target.name) || target.path?.hasPrefix("Tests/Support/") == true
}

/// The compiler settings of every target.
func settings() -> [SwiftSetting] {
  [
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
  ] + (Context.environment["FUZZ"] == nil ? [] : [.unsafeFlags(fuzzingFlags())])
}

/// Instruments this package for `make fuzz`. Dependencies stay as they are, so that their objects are
/// shared with `make soak`. Assertions and the bounds checks of unsafe buffers stay on.
func fuzzingFlags() -> [String] { ["-sanitize=address,fuzzer", "-assert-config", "Debug"] }

/// Links libFuzzer and AddressSanitizer.
func withSanitizerRuntimes(_ target: Target) -> Target {
  target.linkerSettings = [.unsafeFlags(fuzzingFlags() + ["-use-ld=lld"])]
  return target
}

/// Makes each target depend directly on every library of this package that it reaches.
///
/// SwiftPM recompiles a target only when a direct dependency changes. After a change to an indirect
/// one, an incremental build would otherwise link stale object files.
func addingIndirectDependencies(to targets: [Target]) -> [Target] {
  func libraries(of target: Target) -> [Target] {
    target.dependencies.compactMap { dependency in
      switch dependency {
      case .byNameItem(let name, _), .targetItem(let name, _):
        targets.first { $0.name == name && $0.type == .regular }
      default: nil
      }
    }
  }
  for target in targets {
    var pending = libraries(of: target)
    var known = Set(pending.map(\.name))
    while let next = pending.popLast() {
      for library in libraries(of: next) where known.insert(library.name).inserted {
        target.dependencies.append(.target(name: library.name))
        pending.append(library)
      }
    }
  }
  return targets
}

func github(
  _ repository: String, _ version: Version, traits: Set<Package.Dependency.Trait> = [.defaults]
) -> Package.Dependency {
  .package(url: "https://github.com/\(repository)", .upToNextMinor(from: version), traits: traits)
}

/// The name of the target in a folder: the last path component.
func name(_ folder: String) -> String { String(folder.split(separator: "/").last ?? "") }

func library(
  _ folder: String, exclude: [String] = [], _ dependencies: [Target.Dependency]
) -> Target {
  .target(
    name: name(folder), dependencies: dependencies, path: "Sources/\(folder)", exclude: exclude,
    swiftSettings: settings())
}

func executable(_ folder: String, _ dependencies: [Target.Dependency]) -> Target {
  tool("Sources/\(folder)", dependencies)
}

/// A stripped executable that needs no shared library, not even libc. A test target must not depend
/// on it directly: SwiftPM would apply these flags to the test executable. ThreadSanitizer does not
/// support static linking, so `make test-races` gets an ordinary executable.
func staticExecutable(_ folder: String, _ dependencies: [Target.Dependency]) -> Target {
  let target = executable(folder, dependencies)
  guard Context.environment["RACES"] == nil else { return target }
  target.linkerSettings = [
    .unsafeFlags([
      "-static-executable", "-use-ld=lld", "-Xlinker", "--gc-sections", "-Xlinker", "--strip-all",
    ])
  ]
  return target
}

/// Replaces `syscall` with that of `CSimulator`. Links the Swift runtime statically, which makes calls
/// into it cheaper, except under ThreadSanitizer.
func withSimulatedRuntime(_ target: Target) -> Target {
  var flags = ["-use-ld=lld", "-Xlinker", "--defsym=syscall=simulator_syscall"]
  if Context.environment["RACES"] == nil {
    flags += ["-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections"]
  }
  target.linkerSettings = [.unsafeFlags(flags)]
  return target
}

/// Optimises a target even under the `-Onone` of scripts/build/product, so that tests can check its
/// memory use.
func optimized(_ target: Target) -> Target {
  target.swiftSettings?.append(.unsafeFlags(["-Xfrontend", "-O"], .when(configuration: .release)))
  return target
}

/// An executable at any path.
func tool(_ path: String, _ dependencies: [Target.Dependency]) -> Target {
  .executableTarget(
    name: name(path), dependencies: dependencies, path: path, swiftSettings: settings())
}

func supportLibrary(
  _ name: String, resources: [Resource] = [], _ dependencies: [Target.Dependency]
) -> Target {
  .target(
    name: name, dependencies: dependencies, path: "Tests/Support/\(name)", resources: resources,
    swiftSettings: settings())
}

/// The tests of the library in `folder`. They depend on that library and on `TestSupport`.
func tests(
  _ folder: String, suffix: String = "Tests", fixtures: Bool = false,
  _ dependencies: [Target.Dependency] = []
) -> Target {
  let libraries = Set([name(folder), "TestSupport"]).sorted()
  return .testTarget(
    name: name(folder) + suffix,
    dependencies: libraries.map { .target(name: $0) } + dependencies,
    path: "Tests/\(folder)\(suffix)", resources: fixtures ? [.copy("Fixtures")] : [],
    // Tests gain nothing from optimisation, and the optimiser of Swift 6.3 crashes on some.
    swiftSettings: settings() + [.unsafeFlags(["-Onone"], .when(configuration: .release))])
}

/// The tests of the library in `folder` that need more than a Redis server. Only `make test-all`
/// builds them. Symbolic links give them the files that they share with the library's other tests.
func integrationTests(_ folder: String, _ dependencies: [Target.Dependency] = []) -> Target {
  tests(folder, suffix: "IntegrationTests", dependencies)
}
