/// The containers of well-known injectors, which are never supervised. They prepare the Pod's
/// network, secrets, volumes or instrumentation, and do none of the application's work.
package enum InjectedContainers {
  private static let names = Set(
    ServiceMesh.all.flatMap { [$0.proxy, $0.setup] } + [
      "istio-validation", "enable-core-dump", "linkerd-network-validator", "linkerd-debug",
      "kuma-validation", "vault-agent-init", "vault-agent", "openbao-agent-init", "openbao-agent",
      "copy-vault-env", "copy-secret-init", "azwi-proxy-init", "azwi-proxy", "gke-gcsfuse-sidecar",
      "dynatrace-operator", "install-oneagent", "elastic-java-agent", Velero.restoreHelper,
    ])

  /// The rest of these names is a language or a service.
  private static let prefixes = [
    "consul-dataplane-", "consul-connect-inject-init-", "opentelemetry-auto-instrumentation",
    "otel-agent-attach-", "otel-agent-source-container-clone", "datadog-init-", "datadog-lib-",
    "newrelic-instrumentation-",
  ]

  /// Whether a container of this name is an injector's.
  package static func contains(_ name: String) -> Bool {
    names.contains(name) || prefixes.contains(where: name.hasPrefix)
  }
}
