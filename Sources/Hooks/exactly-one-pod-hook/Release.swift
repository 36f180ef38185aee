import ArgumentParser
import Coordination
import Core
import HookCommands
import HookStatus
import PodContract
import ServiceKit
import StoreAccess

import func Glibc.fflush

/// The `release` command, which releases a lock manually.
struct Release: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Releases a lock manually.",
    discussion: """
      Either --value or --force is required.
      Use this only if the holder has stopped. A holder that is still running stops at its next \
      renewal, and until then two Pods can run. If it is cut off together with its witness, that \
      can take the whole outage tolerance.
      The exit code is 0 if the lock was released or already free, and 1 if another token holds it.
      """)

  @Argument(help: "The lock: <namespace>/<key>.", transform: NamespacedKey.argument)
  var key: NamespacedKey

  @Option(help: "Release the lock only if it has this token.")
  var value: String?

  @Flag(help: "Release the lock regardless of its holder.")
  var force = false

  @OptionGroup var locks: LockCommandOptions

  func validate() throws {
    if value == nil, !force {
      throw ValidationError(
        "--value TOKEN or --force is missing: give the holder's token, or release any holder.")
    }
    if value != nil, force {
      throw ValidationError("--value and --force are mutually exclusive.")
    }
  }

  func run() async throws {
    let token = value.map { Token($0) }
    let result = try await locks.makeInspection().run { [key] inspection in
      let report = try await inspection.report(key)
      print(StatusTables(of: .lock, now: SystemTime().unixSeconds).text([report]), terminator: "")
      fflush(nil)
      guard let grant = report.record.grants.first else { return "already free" }
      guard token == nil || token == grant.token else {
        throw FatalError("not released: another token holds \(key)")
      }
      if try await inspection.release(key, token: grant.token) != nil { return "released" }
      guard let next = try await inspection.report(key).record.grants.first else {
        return "already free"
      }
      let pod = next.holder.map { "Pod \($0.displayName)" } ?? "another holder"
      throw FatalError("not released: \(pod) took \(key) in the meantime")
    }
    print(result)
  }
}
