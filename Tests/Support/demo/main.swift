import Glibc
import LocalKubelet

// Usage: `demo [EXECUTABLES [APPLICATIONS]]`. Both arguments are directories.
let arguments = CommandLine.arguments.dropFirst()
let demonstration = Demonstration(
  executables: HookExecutables(directory: arguments.first ?? Demonstration.ownDirectory),
  examples: arguments.dropFirst().first ?? "cluster/applications")
exit(await demonstration.run() ? 0 : 1)
