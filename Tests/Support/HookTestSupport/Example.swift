import PodContract

/// The values that the hooks' tests use unless they need others.
enum Example {
  /// 2026-11-21T09:00:00Z
  static let today = 1_795_251_600
  static let key = NamespacedKey(namespace: "demo", key: "k")
}
