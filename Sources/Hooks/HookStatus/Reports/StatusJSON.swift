import Coordination
import Core
import JSON
import PodContract

/// Formats locks or semaphores as the JSON of `status` and of the operator's page.
package struct StatusJSON {
  /// The time up to which ages count, in Unix seconds.
  let now: Int

  package init(now: Int) { self.now = now }

  /// Returns an array with one object per report, and a line break.
  package func text(_ reports: [KeyReport]) -> String {
    var writer = JSONWriter()
    writer.beginArray()
    for report in reports {
      writer.object { object in
        object.field("key", report.key.description)
        if let state = report.summary {
          object.field("state", state.rawValue)
          object.array("problems") { list in
            for problem in report.problems {
              list.object {
                $0.field("object", problem.object)
                $0.field("message", problem.message)
              }
            }
          }
        }
        if let counts = report.record.counts {
          write(semaphore: report, counts, to: &object)
        } else {
          write(lock: report, to: &object)
        }
      }
    }
    writer.endArray()
    return writer.string + "\n"
  }

  private func write(lock report: KeyReport, to object: inout JSONWriter) {
    object.field("held", !report.record.grants.isEmpty)
    object.field("fencingToken", report.record.fencingToken ?? 0)
    HolderFormat.writeWaiters(report.waiters, to: &object, now: now)
    guard let grant = report.record.grants.first else { return }
    if let timeLeft = grant.timeLeft {
      object.field("timeLeftMilliseconds", timeLeft.inMilliseconds)
    }
    switch report.record.witness {
    case .replica(let name), .silent(let name):
      object.field("witness", name)
      object.field("failoverDelayed", report.record.witness == .silent(name))
    case .absent, nil: break
    }
    guard let holder = grant.holder else { return }
    object.object("holder") { HolderFormat.write(holder, to: &$0, now: now) }
  }

  /// A semaphore's *length* is the number of permits, which are free (in the *queue*) or held (*in flight*).
  /// *Stale* permits have missed their renewals and get *reclaimed*; they count as *lost* if the holder was
  /// still alive. *Over length* is the time during which too many Pods ran.
  private func write(
    semaphore report: KeyReport, _ counts: SemaphoreCounts, to object: inout JSONWriter
  ) {
    if let length = counts.length { object.field("length", length) }
    object.field("queue", counts.free)
    object.field("inFlight", counts.inFlight)
    object.field("stale", counts.stale)
    object.field("reclaimed", counts.reclaimed)
    object.field("lost", counts.lost)
    object.field("overLengthMilliseconds", counts.overLength.inMilliseconds)
    object.field("waitingCount", report.waitingCount)
    HolderFormat.writeWaiters(report.waiters, to: &object, now: now)
    object.array("holders") { list in
      for grant in report.record.grants {
        list.object { entry in
          entry.field("silenceMilliseconds", (grant.renewalAge ?? .zero).inMilliseconds)
          if let holder = grant.holder { HolderFormat.write(holder, to: &entry, now: now) }
        }
      }
    }
  }
}
