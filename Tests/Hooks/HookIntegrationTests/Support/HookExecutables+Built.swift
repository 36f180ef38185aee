import LocalKubelet
import LocalServers

extension HookExecutables {
  /// The executables under test.
  static let built = HookExecutables(directory: Repository.programs)
}
