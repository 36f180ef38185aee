import ArgumentParser
import Core
import PodContract
import PodInjection
import ServiceKit
import StoreAccess

/// The `webhook` options for the injected sidecar, which holds a Pod's lock or permit in the store.
struct InjectionOptions: ParsableArguments, Sendable {
  private enum PullPolicy: String, CaseIterable, Sendable {
    case always = "Always"
    case ifNotPresent = "IfNotPresent"
    case never = "Never"
  }

  private static let defaults = SidecarTemplate(image: "", probePort: 0)

  @Option(
    "sidecar-image",
    .string(allowed: "the name of an image") { !$0.isEmpty && !$0.contains(where: \.isWhitespace) },
    help: "The image of the sidecar.")
  private var image: String?

  @Option(
    "sidecar-image-pull-policy", .choice,
    help: "The sidecar's pull policy: Always, IfNotPresent or Never (default: the cluster's).")
  private var pullPolicy: PullPolicy?

  @Flag(
    "enable-sidecar-containers",
    help: """
      Inject a native sidecar, which needs Kubernetes 1.29 or later. Otherwise the sidecar is an \
      ordinary container, and Pods with guarded init containers or without restartPolicy Always \
      are refused.
      """)
  private var usesNativeSidecar = defaults.usesNativeSidecar

  @Option(
    "sidecar-position", .choice,
    help: """
      The sidecar's position among the init containers: first or last. With last, the other init \
      containers run before the lock or permit is held.
      """)
  private var position = defaults.position

  @Option("sidecar-cpu-request", .quantity, help: "The sidecar's CPU request.")
  private var cpuRequest = defaults.cpuRequest

  @Option(
    "sidecar-cpu-limit", .quantity,
    help: """
      The sidecar's CPU limit, and in a Guaranteed Pod its request too (default: \
      \(defaults.defaultCPULimit) if all containers have a CPU limit, or 50m under a CPU quota; \
      otherwise none). For standbys and several permits, the default is lowered to keep the request \
      within a tenth of the Pod's, or 25m.
      """)
  private var cpuLimit: String?

  @Option("sidecar-memory-request", .quantity, help: "The sidecar's memory request.")
  private var memoryRequest = defaults.memoryRequest

  @Option("sidecar-memory-limit", .quantity, help: "The sidecar's memory limit.")
  private var memoryLimit = defaults.memoryLimit

  @Option(
    "sidecar-secret", .objectName(of: "Secret"),
    help: """
      A Secret with the store's credentials for the sidecar. It must exist in the namespace of \
      each guarded Pod (default: none).
      """)
  private var secret: String?

  func validate() {
    for (resource, request, limit) in [
      ("memory", memoryRequest, memoryLimit), ("cpu", cpuRequest, cpuLimit),
    ] {
      guard let limit, Quantity.value(request) > Quantity.value(limit) else { continue }
      OptionContext.reject(
        "sidecar-\(resource)-request", value: request,
        allowed: "at most --sidecar-\(resource)-limit, \(limit)")
    }
  }

  /// The settings of all sidecars.
  ///
  /// - Parameters:
  ///   - identity: Provides the default image and the probe port.
  ///   - access: How the sidecars reach the stores.
  func template(for identity: HookIdentity, access: SidecarStoreAccess) -> SidecarTemplate {
    var template = SidecarTemplate(
      image: image ?? "localhost/hippocampus/\(identity.hookName):dev",
      probePort: identity.probePort)
    template.imagePullPolicy = pullPolicy?.rawValue
    template.usesNativeSidecar = usesNativeSidecar
    template.position = position
    template.cpuRequest = cpuRequest
    template.cpuLimit = cpuLimit
    template.memoryRequest = memoryRequest
    template.memoryLimit = memoryLimit
    template.secret = secret
    template.needsSecret = access.needsSecret
    template.storeArguments = access.arguments
    template.secretArguments = access.secretArguments
    template.storeHasHostNames = access.hosts.contains { IPAddress($0) == nil }
    template.resolverConfiguration = Self.resolverConfiguration(
      environment: ProcessEnvironment.current, path: SidecarTemplate.resolverPath)
    return template
  }

  /// The webhook's own DNS settings, with which it reaches the store.
  ///
  /// - Returns: `nil` outside a cluster, where they would not be valid in a Pod.
  static func resolverConfiguration(environment: [String: String], path: String) -> String? {
    guard environment["KUBERNETES_SERVICE_HOST"]?.isEmpty == false,
      let bytes = try? SmallFile.read(path, limit: 16 << 10), !bytes.isEmpty
    else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }
}

extension OptionFormat<String> {
  /// A Kubernetes resource quantity: a decimal number with an optional suffix.
  fileprivate static var quantity: Self {
    .string(allowed: "a resource quantity such as 10m or 32Mi") {
      $0.wholeMatch(of: #/[0-9]+(\.[0-9]+)?(m|k|M|G|Ki|Mi|Gi)?/#) != nil
    }
  }
}
