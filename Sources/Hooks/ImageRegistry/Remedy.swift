/// The settings that a failed look-up recommends: each as the chart's value, and as the webhook's option.
enum Remedy {
  static let login =
    "the chart's value registries.credentialsSecret or readPullSecrets (--registry-config or "
    + "--read-pull-secrets)"
  static let mirror =
    "REGISTRY_MIRRORS in the chart's value exactlyOne.env or semaphore.env (--registry-mirrors)"
  static let authority = "the chart's value registries.caConfigMap (--registry-ca-file)"
  static let listing = "the chart's value registries.private (--private-registries)"
}
