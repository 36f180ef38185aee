package import ServiceKit
package import ServiceLifecycle

/// The service that holds a lock or permit for one Pod.
///
/// `run()` takes over the claim (the lock or permit that the webhook acquired at admission), renews
/// it until graceful shutdown, and then releases it. After a loss with the `restart-all` ``Fence``,
/// it throws `ExitWithCode(42)`, which makes the kubelet restart the Pod's containers. With
/// any other fence, it waits for the lock or a permit again.
package protocol PodSidecar: Service {
  /// The HTTP routes for the kubelet's probes, the application and Prometheus.
  func routes(
    registry: PrometheusRegistry, wallClock: @escaping @Sendable () -> (seconds: Int, ms: Int)
  ) -> MonitorRoutes

  /// Exits the process because a service that the sidecar depends on has stopped.
  ///
  /// Releases nothing, because the application may still be running.
  func abort(_ service: String, _ error: any Error)
}
