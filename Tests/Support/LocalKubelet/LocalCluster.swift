package import LocalServers

/// A local environment for guarded Pods: the stores, certificates, the real webhooks over TLS, and
/// a simulation of the rest of Kubernetes.
package struct LocalCluster: Sendable {
  package let processes: LocalProcesses
  package let redis: [RedisServer]
  /// The members of one cluster; none unless the locks are in etcd.
  package let etcd: [EtcdServer]
  /// Nil unless the stores are Leases.
  package let apiServer: KubernetesServer?
  package let certificates: TestCertificates
  /// The webhooks in call order. Replicas of one hook are adjacent.
  package let hooks: [HookProcess]
  package let kubelet: LocalKubelet

  package struct Settings: Sendable {
    /// The number of independent Redis masters.
    package var redisCount = 3
    package var redis = RedisServer.Settings()
    /// The number of etcd members. With any, the locks are in etcd, and only permits need Redis.
    package var etcdCount = 0
    /// Whether all stores are Leases. A sidecar then uses the replica that admitted its Pod.
    package var usesLeases = false
    /// More options of the webhook.
    package var hookArguments: [String] = []
    package var hookEnvironment: [String: String] = [:]
    /// The hooks in call order; at least one.
    package var hooks = [Hook(.exactlyOne)]
    package var kubelet: LocalKubelet.Settings
    /// Maps a store server's port to the port that clients use, such as a relay's.
    package var storePort: @Sendable (Int) -> Int = { $0 }

    package init(executables: HookExecutables) {
      kubelet = LocalKubelet.Settings(executables: executables)
    }
  }

  /// One installation of a hook.
  package struct Hook: Sendable, Hashable {
    package var program: HookProgram
    /// Its `VARIANT`.
    package var variant: String?
    /// More options of this webhook.
    package var arguments: [String]
    /// The number of webhook processes. Any of them may receive a request.
    package var replicas: Int
    /// The semaphore's key prefix. If empty, the keys are compatible with other implementations.
    package var keyPrefix = LocalCluster.semaphorePrefix

    package init(
      _ program: HookProgram, variant: String? = nil, arguments: [String] = [], replicas: Int = 1
    ) {
      self.program = program
      self.variant = variant
      self.arguments = arguments
      self.replicas = replicas
    }

    /// The two hooks share the servers, and keep their locks apart by a prefix.
    fileprivate func storeArguments(_ redis: [String], _ etcd: [String]) -> [String] {
      var arguments: [String] = []
      if !etcd.isEmpty {
        arguments += ["--lock-mode", "etcd", "--etcd-addresses", etcd.joined(separator: ",")]
      }
      guard program == .atLeastSemaphore else { return arguments }
      if !keyPrefix.isEmpty { arguments += ["--key-prefix", keyPrefix] }
      if let queue = redis.first { arguments += ["--queue-redis-address", queue] }
      return arguments
    }
  }

  /// The default key prefix of the semaphore hook.
  package static let semaphorePrefix = "semaphore:"

  /// The first webhook, usually the only one.
  package var hook: HookProcess { hooks[0] }
}

/// Runs `body` in a new local cluster and removes the cluster afterwards.
package func withLocalCluster<Result: Sendable>(
  _ settings: LocalCluster.Settings, _ body: (LocalCluster) async throws -> Result
) async throws -> Result {
  try await withLocalProcesses { processes in
    let redis = try await processes.startRedisServers(settings.redisCount, settings.redis)
    let etcd =
      settings.etcdCount > 0 ? try await processes.startEtcdServers(settings.etcdCount) : []
    let apiServer = settings.usesLeases ? try await processes.startKubernetesServer() : nil
    var kubeletSettings = settings.kubelet
    kubeletSettings.registry = apiServer.map { PodRegistry(server: $0) }
    let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
    // The servers of these clusters have no TLS.
    let redisAddresses = redis.map { "127.0.0.1:\(settings.storePort($0.port))" }
    let etcdAddresses = etcd.map { "127.0.0.1:\(settings.storePort($0.port))" }
    var hooks: [[HookProcess]] = []
    for hook in settings.hooks {
      var process = HookProcess.Settings(
        executable: settings.kubelet.executables[hook.program], certificates: certificates,
        redisAddresses: redisAddresses,
        arguments: hook.storeArguments(redisAddresses, etcdAddresses) + settings.hookArguments
          + hook.arguments,
        environment: settings.hookEnvironment)
      process.environment["VARIANT"] = hook.variant
      var replicas: [HookProcess] = []
      for _ in 0..<hook.replicas {
        var replica = process
        if let apiServer {
          let port = try FreePort.next()
          replica.arguments += [
            "--lock-mode", "kubernetes", "--kubeconfig", apiServer.kubeconfig,
            "--pod-namespace", "default", "--service-name", "hook", "--store-port", "\(port)",
            "--store-address", "127.0.0.1:\(settings.storePort(port))",
          ]
        }
        replicas.append(try await HookProcess.start(replica, in: processes))
      }
      hooks.append(replicas)
    }
    return try await withLocalKubelet(
      kubeletSettings, webhooks: hooks.map { $0.map(\.address) },
      authorityPath: certificates.authorityPath, in: processes
    ) { kubelet in
      try await body(
        LocalCluster(
          processes: processes, redis: redis, etcd: etcd, apiServer: apiServer,
          certificates: certificates,
          hooks: hooks.flatMap { $0 }, kubelet: kubelet))
    }
  }
}
