package import ArgumentParser
import Core
package import ServiceKit

/// The `webhook` options for the injected sidecar, which holds a Pod's lock or permit in the store,
/// and for the fence, which stops the application if that is lost.
package struct InjectionOptions: ParsableArguments {
  @Option(help: "The image of the sidecar.")
  package var sidecarImage: String?

  @Option(
    help: "The sidecar's pull policy: Always, IfNotPresent or Never (default: the cluster's).",
    completion: .list(InjectionOptions.pullPolicies))
  package var sidecarImagePullPolicy: String?

  @Flag(
    inversion: .prefixedNo,
    help: """
      Inject a native sidecar, which needs Kubernetes 1.29 or later. Otherwise the sidecar is an \
      ordinary container, and the application can run without its lock or permit (default: yes).
      """)
  package var enableSidecarContainers: Bool?

  @Option(
    help: """
      The sidecar's position among the init containers: first or last. With last, the other init \
      containers run before the lock or permit is held (default: first).
      """,
    completion: .choices(of: SidecarTemplate.Position.self))
  package var sidecarPosition: String?

  @Option(
    help: """
      The sidecar's probe port. If the Pod uses it, the next lower free port is chosen (default: \
      65531 for locks, 65530 for permits).
      """)
  package var sidecarProbePort: String?

  @Option(help: "The sidecar's CPU request (default: 10m).")
  package var sidecarCPURequest: String?

  @Option(help: "The sidecar's CPU limit (default: none).")
  package var sidecarCPULimit: String?

  @Option(
    help: """
      The sidecar's CPU request and limit in a Guaranteed Pod, unless --sidecar-cpu-limit is set \
      (default: 250m).
      """)
  package var sidecarGuaranteedCPU: String?

  @Option(help: "The sidecar's memory request (default: 32Mi).")
  package var sidecarMemoryRequest: String?

  @Option(help: "The sidecar's memory limit (default: 32Mi).")
  package var sidecarMemoryLimit: String?

  @Option(
    help: """
      A Secret with the store's credentials for the sidecar. It must exist in the namespace of \
      each guarded Pod (default: none).
      """)
  package var sidecarSecret: String?

  package init() {}

  private static let pullPolicies = ["Always", "IfNotPresent", "Never"]

  /// - Parameters:
  ///   - image: The default image.
  ///   - probePort: The default probe port.
  ///   - access: How the sidecars reach the stores.
  package func resolve(
    _ reader: inout OptionReader, image: String, probePort: Int, access: SidecarStoreAccess
  ) -> SidecarTemplate {
    var template = SidecarTemplate(
      image: reader.value(
        "sidecar-image", flag: sidecarImage, default: image, allowed: "the name of an image"
      ) { $0.isEmpty || $0.contains(where: \.isWhitespace) ? nil : $0 },
      probePort: reader.integer(
        "sidecar-probe-port", flag: sidecarProbePort, default: probePort, in: 1...65535))
    template.imagePullPolicy = reader.value(
      "sidecar-image-pull-policy", flag: sidecarImagePullPolicy,
      allowed: Self.pullPolicies.joined(separator: ", ")
    ) { Self.pullPolicies.contains($0) ? $0 : nil }
    template.usesNativeSidecar = reader.bool(
      "enable-sidecar-containers", flag: enableSidecarContainers, default: true)
    template.position = reader.choice("sidecar-position", flag: sidecarPosition, default: .first)
    template.cpuRequest =
      quantity("sidecar-cpu-request", sidecarCPURequest, &reader) ?? template.cpuRequest
    template.cpuLimit = quantity("sidecar-cpu-limit", sidecarCPULimit, &reader)
    template.guaranteedCPU =
      quantity("sidecar-guaranteed-cpu", sidecarGuaranteedCPU, &reader) ?? template.guaranteedCPU
    template.memoryRequest =
      quantity("sidecar-memory-request", sidecarMemoryRequest, &reader) ?? template.memoryRequest
    template.memoryLimit =
      quantity("sidecar-memory-limit", sidecarMemoryLimit, &reader) ?? template.memoryLimit
    for (resource, request, limit) in [
      ("memory", template.memoryRequest, template.memoryLimit),
      ("cpu", template.cpuRequest, template.cpuLimit),
    ] {
      guard let limit, let requested = Self.amount(request), let allowed = Self.amount(limit),
        requested > allowed
      else { continue }
      reader.reject(
        "sidecar-\(resource)-request", value: request,
        allowed: "at most --sidecar-\(resource)-limit, \(limit)")
    }
    template.secret = reader.value(
      "sidecar-secret", flag: sidecarSecret, allowed: "the name of a Secret"
    ) { Self.isName($0) ? $0 : nil }
    template.needsSecret = access.needsSecret
    template.storeArguments = access.arguments
    template.secretArguments = access.secretArguments
    template.storePorts = access.ports.sorted()
    template.storeHasHostNames = access.hosts.contains { IPAddress($0) == nil }
    template.resolverConfiguration = Self.resolverConfiguration(
      environment: ProcessEnvironment.current)
    return template
  }

  /// The webhook's own DNS settings, with which it reaches the store.
  ///
  /// - Returns: `nil` outside a cluster, where they would not be valid in a Pod.
  static func resolverConfiguration(
    environment: [String: String], path: String = SidecarTemplate.resolverPath
  ) -> String? {
    guard environment["KUBERNETES_SERVICE_HOST"]?.isEmpty == false,
      let bytes = try? SmallFile.read(path, limit: 16 << 10), !bytes.isEmpty
    else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The numeric value of a validated quantity.
  private static func amount(_ quantity: String) -> Double? {
    let factors = [
      "": 1, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "Ki": 1024, "Mi": 1_048_576,
      "Gi": 1_073_741_824,
    ]
    let number = quantity.prefix { !$0.isLetter }
    guard let value = Double(number), let factor = factors[String(quantity.dropFirst(number.count))]
    else { return nil }
    return value * factor
  }

  /// Reads a Kubernetes resource quantity: a decimal number with an optional suffix.
  private func quantity(
    _ name: String, _ flag: String?, _ reader: inout OptionReader
  ) -> String? {
    reader.value(name, flag: flag, allowed: "a resource quantity such as 10m or 32Mi") { text in
      text.wholeMatch(of: #/[0-9]+(\.[0-9]+)?(m|k|M|G|Ki|Mi|Gi)?/#) == nil ? nil : text
    }
  }

  /// Whether `text` is a valid Kubernetes object name (an RFC 1123 DNS subdomain).
  private static func isName(_ text: String) -> Bool {
    text.utf8.count <= 253
      && text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy {
        $0.wholeMatch(of: #/[a-z0-9]([-a-z0-9]*[a-z0-9])?/#) != nil
      }
  }
}
