/// The semaphores whose numbers of permits an administrator has set, and the namespaces that share them.
package struct KeyLimits: Sendable, Equatable {
  /// The number of permits of each such semaphore.
  package var lengths: [NamespacedKey: Int]
  /// The semaphore that a key in a further namespace stands for.
  package var aliases: [NamespacedKey: NamespacedKey]

  package init(lengths: [NamespacedKey: Int] = [:], aliases: [NamespacedKey: NamespacedKey] = [:]) {
    self.lengths = lengths
    self.aliases = aliases
  }

  /// Returns the semaphore that the Pods of `namespace` use if their annotation is `key`.
  package func resolve(_ key: String, in namespace: String) -> NamespacedKey {
    let own = NamespacedKey(namespace: namespace, key: key)
    return aliases[own] ?? own
  }
}
