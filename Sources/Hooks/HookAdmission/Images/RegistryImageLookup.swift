import Core
import ImageRegistry
import Kubernetes
package import Logging
import Metrics
import NIOCore
import NIOPosix
package import PodInjection
import ServiceKit
package import StoreAccess

/// Reads the commands of images from their registries, with the Pod's and the webhook's logins.
package struct RegistryImageLookup: ImageLookup {
  /// The most pull Secrets that are read at once.
  private static let secretReads = 16

  private let resolver: ImageResolver
  private let keyringFile: ReloadingFile<RegistryKeyring>?
  /// `nil` without `--read-pull-secrets`.
  private let secrets: KubernetesClient?
  private let archive: ImageArchive?
  private var updatesArchive = true
  private let share = FairShare("reads of pull Secrets", slots: secretReads, waitingPerKey: 4096)
  private let logger: Logger
  private let outcomes = Dictionary(
    uniqueKeysWithValues: (["resolved", "stale"] + RegistryError.Kind.allCases.map(\.rawValue)).map
    {
      ($0, Counter(label: "image_lookups_total", dimensions: [("outcome", $0)]))
    })

  /// - Throws: `FatalError` if the file in `--registry-config` cannot be used, or `UsageError` if
  ///   pull secrets are to be read without access to the API server.
  package init(
    _ options: RegistryOptions, cluster: ClusterAccess, archive: ImageArchive? = nil, logger: Logger
  ) throws {
    secrets =
      options.readsPullSecrets ? cluster.makeClient(maximumConnections: Self.secretReads) : nil
    if options.readsPullSecrets, secrets == nil {
      throw cluster.missingAccess(for: "read-pull-secrets", value: "true")
    }
    let environment = ProcessEnvironment.current
    let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
    var settings = options.settings(environment: environment, logger: logger)
    settings.cloudIdentity = CloudIdentity(
      environment: environment, settings: settings, eventLoop: eventLoop, time: SystemTime(),
      logger: logger)
    resolver = ImageResolver(settings, eventLoop: eventLoop)
    keyringFile = try options.keyringFile.map { path in
      try ReloadingFile("registry configuration", path: path, limit: 1 << 20, logger: logger) {
        try RegistryKeyring(parsing: $0)
      }
    }
    self.archive = archive
    self.logger = logger
  }

  package func withoutSideEffects() -> any ImageLookup {
    var lookup = self
    lookup.updatesArchive = false
    return lookup
  }

  package func command(
    ofImage image: String, architecture: String?, pullSecrets: [String], namespace: String,
    timeout: Duration
  ) async throws(ImageLookupError) -> ImageCommand {
    let deadline = ContinuousClock.now + timeout
    let (keyring, problems) = await keyring(pullSecrets, in: namespace, before: .now + timeout / 2)
    // A command that all platforms share also serves a Pod that selects one.
    let keys = [architecture, nil].map {
      ArchivedImages.key(image: image, pullSecrets: pullSecrets, architecture: $0)
    }
    // A registry that hangs must leave time to read the archive.
    let reserve: Duration = archive == nil ? .zero : min(ImageArchive.readTimeout, timeout / 4)
    let registryDeadline = deadline - reserve
    let failure: RegistryError
    var known: ImageCommand?
    do throws(RegistryError) {
      let reference = try ImageReference(image)
      let resolved = try await resolver.resolve(
        reference, architecture: architecture, keyring: keyring, tenant: namespace,
        timeout: registryDeadline - .now)
      let found = ImageCommand(
        entrypoint: resolved.configuration.entrypoint, arguments: resolved.configuration.arguments,
        stopSignal: resolved.configuration.stopSignal,
        pinnedImage: reference.digest == nil ? "\(image)@\(resolved.digest)" : image)
      guard let reason = resolved.staleReason else {
        outcomes["resolved"]?.increment()
        if updatesArchive { archive?.save(found, for: keys[0], in: namespace) }
        return found
      }
      known = found
      throw reason
    } catch {
      failure = error
    }
    if known == nil {
      let saved = await archive?.command(for: keys, in: namespace, timeout: deadline - .now)
      // An attacker with the webhook's token can write the archive.
      if saved?.pins(image) == true { known = saved }
    }
    known?.staleReason = failure.description
    if let known, failure.isOutage {
      outcomes["stale"]?.increment()
      logger.warning(
        "using the last known digest of an image",
        metadata: ["image": "\(known.pinnedImage)", "reason": "\(failure)"])
      return known
    }
    outcomes[failure.kind.rawValue]?.increment()
    throw ImageLookupError(
      description: ([failure.description] + problems).joined(separator: "; "),
      isTemporary: failure.isTemporary, lastKnown: known)
  }

  package func pullSecrets(ofAccount name: String, in namespace: String, timeout: Duration) async
    -> [String]
  {
    guard let secrets else { return [] }
    let deadline = SystemTime().now + timeout
    let names = try? await share.run(for: namespace, deadline: deadline) {
      try await secrets.pullSecrets(
        ofAccount: name, in: namespace, timeout: deadline - SystemTime().now)
    }
    return names ?? []
  }

  /// Returns the Pod's passwords followed by the webhook's. Like the kubelet, it skips Secrets
  /// that cannot be used; `problems` says why.
  private func keyring(
    _ names: [String], in namespace: String, before deadline: ContinuousClock.Instant
  ) async -> (RegistryKeyring, problems: [String]) {
    var keyring = RegistryKeyring()
    var problems: [String] = []
    for name in names.prefix(16) where !name.isEmpty {
      guard let secrets else { break }
      do {
        let limit = SystemTime().now + (deadline - .now)
        let file = try await share.run(for: namespace, deadline: limit) {
          try await secrets.pullSecret(name, in: namespace, timeout: deadline - .now)
        }
        keyring.append(try RegistryKeyring(parsing: file))
      } catch {
        problems.append("the pull Secret \(name) was skipped: \(error)".oneLine(to: 500))
      }
    }
    keyringFile?.refresh()
    if let keyringFile { keyring.append(keyringFile.value) }
    return (keyring, problems)
  }
}
