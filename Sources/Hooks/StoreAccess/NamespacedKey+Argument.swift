import Coordination
package import PodContract
import ServiceKit

extension NamespacedKey {
  /// Parses a command's `<key>` argument while the command line is parsed.
  ///
  /// - Returns: An empty key after rejecting `text`, so that other errors are reported too.
  package static func argument(_ text: String) -> NamespacedKey {
    if let key = NamespacedKey(parsing: text) { return key }
    OptionContext.reject(UsageError(argument: "KEY", value: text, allowed: "<namespace>/<key>"))
    return NamespacedKey(namespace: "", key: "")
  }
}
