import ServiceKit
import ServiceLifecycle

/// The service that holds a lock or permit for one Pod.
///
/// `run()` takes over the claim (the lock or permit that the webhook acquired at admission) and
/// renews it. After a loss, it waits for the lock or a permit again. On graceful shutdown, it goes on
/// renewing until no application runs, and then releases. Cancellation releases nothing.
protocol PodSidecar: Service {
  /// The HTTP routes for the kubelet's probes, the application and Prometheus.
  ///
  /// - Parameter registry: The metrics that `/metrics` serves.
  func routes(registry: PrometheusRegistry) -> MonitorRoutes
}
