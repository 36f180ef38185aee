import Coordination
import HookStatus
import Kubernetes
import PodInjection

extension RecentEvents {
  /// Adds an event for the admission of a guarded Pod. `time` is Unix time in seconds.
  func add(_ verdict: PodAdmission.Verdict, at time: Int) {
    let result: Admission
    switch verdict.outcome {
    case .notGuarded, .dryRun: return
    case .granted, .reinvoked: result = .admitted
    case .waiting: result = .waiting
    case .taken: result = .refused("lock is held")
    case .exhausted: result = .refused("no free permit")
    case .storeUnavailable: result = .refused("store unavailable")
    case .throttled: result = .refused("namespace over its limit")
    case .misconfigured: result = .refused("webhook misconfigured")
    case .cannotFence: result = .refused("cannot be supervised")
    case .ambiguous, .windows: result = .refused("unsupported Pod")
    default: result = .refused("invalid annotation")
    }
    add(
      result, pod: verdict.pod, key: verdict.key, reason: verdict.response.denial?.message, at: time
    )
  }
}
