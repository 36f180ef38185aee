import Glibc
import ServiceKit

extension OptionContext {
  /// Stops the start if a variable is set and empty. That counts as unset elsewhere, but is likely a broken Secret
  /// or template, and here the default would expose or lose data.
  ///
  /// - Parameter effect: What the default does, such as "use ./data".
  static func rejectEmpty(_ variable: String, of option: String, _ effect: String) {
    guard getenv(variable)?.pointee == 0 else { return }
    reject(
      option, value: nil,
      allowed: "a value, because \(variable) is set and empty; unset it to \(effect)")
  }
}
