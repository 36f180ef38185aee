import Foundation
import HookStatus
import JSON
import Kubernetes
import LocalServers
import PodContract
import Testing

@testable import HookAdmission
@testable import HookFacts

/// Reads the Pods and Jobs in `Tests/Hooks/Samples`. A failure means that an upgraded webhook would
/// misread running Pods, so change the code and not the samples.
@Suite struct ReleasedPodTests {
  private static let hooks = ["exactly-one-pod-hook", "at-least-semaphore-pod-hook"]

  private func identity(_ hook: String) -> HookIdentity {
    hook == Self.hooks[0] ? .exactlyOne(variant: nil) : .atLeastSemaphore(variant: nil)
  }

  private func object(_ name: String, of hook: String) throws -> JSONValue {
    let path = "\(Repository.root)/Tests/Hooks/Samples/e14582fc/\(hook)/objects.json"
    return try #require(try JSONValue(parsing: String(contentsOfFile: path, encoding: .utf8))[name])
  }

  private func pod(_ name: String, of hook: String) throws -> KubernetesPod {
    try KubernetesPod(JSONDocument(parsing: object(name, of: hook).encoded).root)
  }

  private func managedPod(_ name: String, of hook: String) throws -> ManagedPod {
    let managed = try ManagedPod(pod(name, of: hook), of: identity(hook))
    return try #require(managed)
  }

  private func entry(_ name: String, kind: BuiltInKind, of hook: String) throws -> QueueEntry {
    let root = try JSONDocument(parsing: object(name, of: hook).encoded).root
    let found = try QueueEntry(root, kind: kind, of: identity(hook))
    return try #require(found)
  }

  @Test(arguments: hooks) func aHolderIsRecognized(hook: String) throws {
    let identity = identity(hook)
    let isLock = hook == Self.hooks[0]
    let pod = try pod("holder", of: hook)
    let arguments = try #require(try pod.arguments(ofContainer: identity.containerName))
    let settings = try #require(SidecarSettings(containerArguments: arguments))
    let lock = LockTerms(expirationSeconds: 24, toleranceSeconds: 900)
    let permit = PermitTerms(
      length: 1, lockSeconds: 24, heartbeatIntervalSeconds: 1, staleThresholdSeconds: 10)
    #expect(settings.key.description == "default/jobs/\(isLock ? "lock" : "permit") $1")
    #expect(settings.terms == (isLock ? .lock(lock) : .permit(permit)))
    #expect(settings.sharedDirectory == identity.grantDirectory)

    // The webhook's watch selects Pods by this label.
    #expect(try pod.label(identity.managedLabel) == "true")
    let managed = try #require(try ManagedPod(pod, of: identity))
    #expect(managed.key == settings.key)
    #expect(managed.claimID == settings.token.publicID)
    #expect(managed.stage == .started)
    #expect(!managed.isFailing)
  }

  @Test(arguments: hooks) func aFailingPodIsRecognizedAndToldSo(hook: String) throws {
    let identity = identity(hook)
    let managed = try #require(try ManagedPod(pod("failing", of: hook), of: identity))
    #expect(managed.isFailing)
    #expect(managed.condition == .failing)

    // The sidecar reads the label and the annotation through these files.
    let volumes = try object("failing", of: hook)["spec"]?["volumes"]?.array ?? []
    let files = volumes.flatMap { $0["downwardAPI"]?["items"]?.array ?? [] }
    func field(_ file: String) -> String? {
      files.first { $0["path"]?.string == file }?["fieldRef"]?["fieldPath"]?.string
    }
    #expect(field("condition") == "metadata.labels['\(identity.conditionLabel)']")
    #expect(field("guarded") == "metadata.annotations['\(identity.guardAnnotation)']")
  }

  @Test(arguments: hooks, ["gated", "job"])
  func aWaiterStaysInTheQueue(hook: String, name: String) throws {
    let identity = identity(hook)
    let object = try object(name, of: hook)
    let root = try JSONDocument(parsing: object.encoded).root
    let entry = try #require(try QueueEntry(root, kind: name == "job" ? .job : .pod, of: identity))
    #expect(object["metadata"]?["labels"]?[identity.queueLabel] == "waiting")
    #expect(entry.key.description == "default/queue-\(hook == Self.hooks[0] ? "lock" : "permit")")
    #expect(entry.isWaiting)
    #expect(entry.obstacle == nil)
    #expect(entry.queuedAt > 0)
  }

  @Test(arguments: hooks, ["admittedJob", "startedJob"])
  func aResumedJobAndItsPodDoNotWait(hook: String, name: String) throws {
    let job = try entry(name, kind: .job, of: hook)
    #expect(!job.isWaiting)
    #expect(job.job?.isStarted == (name == "startedJob"))

    let jobPod = try entry("\(name)Pod", kind: .pod, of: hook)
    #expect(!jobPod.isWaiting)
    #expect(jobPod.key == job.key)
    #expect(jobPod.ownerUID == job.reference.uid)
  }

  @Test(arguments: hooks) func theStageOfAJobsPodIsRecognized(hook: String) throws {
    #expect(try managedPod("admittedJobPod", of: hook).stage == .unscheduled)
    #expect(try managedPod("startedJobPod", of: hook).stage == .started)
  }

  @Test(arguments: hooks) func aWithdrawnPodIsRecognized(hook: String) throws {
    let managed = try managedPod("withdrawnJobPod", of: hook)
    #expect(managed.condition == .withdrawn)
    #expect(managed.stage == .starting)
  }

  @Test(arguments: hooks) func aDeferredPodWithoutItsImageIsNotPrepared(hook: String) throws {
    let managed = try managedPod("deferred", of: hook)
    #expect(managed.condition == .deferred)
    #expect(!managed.isPrepared)
  }

  @Test(arguments: hooks) func aPlaceholderIsRecognized(hook: String) throws {
    let managed = try managedPod("placeholder", of: hook)
    #expect(managed.isPlaceholder)
    #expect(managed.lacksApplication)
  }

  @Test func anOutdatedPodIsRecognized() throws {
    #expect(try managedPod("outdated", of: Self.hooks[0]).isOutdated)
  }
}
