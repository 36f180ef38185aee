import Coordination
import Core
import FoundationEssentials
import GrantFile
import Logging

/// Communicates with the supervisors through the files in their shared volume.
struct SupervisorFiles: SupervisorLink {
  let directory: SupervisorDirectory
  var prerequisites: [SupervisorDirectory] = []
  /// See ``SidecarConfiguration/helperContainers``.
  var helpers: [String] = []
  let time: any TimeSource
  let logger: Logger

  var grant: LocalGrant? {
    guard let grant = directory.grantFile.read() else { return nil }
    return grant.shifted(by: time.now - LocalGrant.now)
  }

  var history: GrantHistory {
    guard FileManager.default.fileExists(atPath: directory.historyPath) else { return .initial }
    let text = (try? String(contentsOfFile: directory.historyPath, encoding: .utf8)) ?? ""
    return text.isEmpty ? .revoked : .acquired(LockRecord(parsing: text))
  }

  var hasRunningApplication: Bool { directory.hasRunningApplication }
  var runsOnlyHelpers: Bool { !directory.hasRunningApplication(besides: helpers) }
  var hasWaitingApplication: Bool { directory.hasWaitingApplication }
  var awaitsNextContainer: Bool { InitSequence(in: directory).continues }
  var isTerminating: Bool { directory.isTerminating }
  var hasPrerequisites: Bool {
    prerequisites.allSatisfy { directory in
      guard let grant = directory.grantFile.read() else { return false }
      // Until then, the application may still be stopping under that grant.
      return grant.deadlines.map { LocalGrant.now < $0.kill } ?? true
    }
  }

  var firstTerm: UInt64? { directory.runRecord.firstTerm }
  var isOutdated: Bool { directory.runRecord.isOutdated }

  func hasSettled(container: String) -> Bool { (try? directory.state(of: container)) == .settled }

  /// After a failure, the next sidecar asks the store again.
  func markOutdated() { try? directory.runRecord.markOutdated() }

  func remember(_ record: LockRecord) {
    do {
      try record.text.write(toFile: directory.historyPath, atomically: true, encoding: .utf8)
    } catch {
      logger.error("lock could not be saved for a restart", metadata: ["reason": "\(error)"])
    }
  }

  func publish(_ grant: LocalGrant) {
    // In this order, a pause between the two readings makes the deadlines earlier, never later.
    let sinceBoot = LocalGrant.now
    let offset = sinceBoot - time.now
    do {
      try directory.grantFile.write(grant.shifted(by: offset))
    } catch {
      logger.error("grant could not be published", metadata: ["reason": "\(error)"])
    }
  }

  func revoke() -> Bool {
    do {
      try directory.grantFile.remove()
      try "".write(toFile: directory.historyPath, atomically: true, encoding: .utf8)
      return true
    } catch {
      logger.error("grant could not be revoked", metadata: ["reason": "\(error)"])
      return false
    }
  }
}

extension LocalGrant {
  /// The same grant on a clock with another origin.
  fileprivate func shifted(by offset: Duration) -> LocalGrant {
    var grant = self
    grant.deadlines = deadlines.map { Deadlines(stop: $0.stop + offset, kill: $0.kill + offset) }
    return grant
  }
}
