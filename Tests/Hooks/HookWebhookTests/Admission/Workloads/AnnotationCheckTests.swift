import JSON
import PodContract
import Testing

@testable import HookAdmission
@testable import HookFacts

@Suite("Rollouts: mistakes in annotations")
struct AnnotationCheckTests {
  private static let prefix = "exactly-one-pod-hook.kaidotio.github.io/"
  private static let optIn = prefix + "exactly-one-pod"
  private static let guarded = [optIn: "true", prefix + "key": "k", prefix + "expiration": "60"]

  private static func metadata(_ annotations: [String: String]) -> JSONValue {
    var values: JSONValue = [:]
    for (name, value) in annotations { values[name] = .string(value) }
    return ["annotations": values]
  }

  private static func workload(_ annotations: [String: String], replicas: Int = 1) -> JSONValue {
    [
      "spec": [
        "replicas": .number(String(replicas)), "template": ["metadata": metadata(annotations)],
      ]
    ]
  }

  private func warnings(
    _ workload: JSONValue, old: JSONValue? = nil, kind: WorkloadKind = .deployment,
    variant: String? = nil, canDefer: Bool = true
  ) throws -> [String] {
    try AnnotationCheck(identity: .exactlyOne(variant: variant), kind: kind, canDefer: canDefer)
      .warnings(
        for: JSONDocument(parsing: workload.encoded).root,
        replacing: old.map { try JSONDocument(parsing: $0.encoded).root })
  }

  @Test(arguments: [
    guarded, [optIn: "false", prefix + "key": "k"], [:], ["v." + optIn: "true"],
    ["at-least-semaphore-pod-hook.kaidotio.github.io/key": "k"],
  ])
  func correctOrForeignAnnotations(annotations: [String: String]) throws {
    #expect(try warnings(Self.workload(annotations)) == [])
  }

  /// Every text that one omitted, doubled, replaced or swapped character makes of `text`.
  private static func typos(of text: String) -> Set<String> {
    let characters = Array(text)
    var typos = Set<String>()
    for index in characters.indices {
      for replacement in [[], [characters[index], characters[index]], ["q"]] as [[Character]] {
        typos.insert(String(characters[..<index] + replacement + characters[(index + 1)...]))
      }
      var swapped = characters
      swapped.swapAt(index, max(0, index - 1))
      typos.insert(String(swapped))
    }
    return typos.subtracting([text])
  }

  @Test(arguments: [prefix + "key", prefix + "policy"])
  func anyTypoInAnAnnotationIsNamed(name: String) throws {
    let short = name.dropFirst(Self.prefix.count)
    let mistakes = Self.typos(of: name).union([
      "exactly-one-pod.kaidotio.github.io/\(short)", "exactly-one-pod-hook.github.io/\(short)",
      "exactly-one-pod-hook/\(short)",
    ])
    for mistake in mistakes {
      var annotations = Self.guarded
      annotations[mistake] = annotations.removeValue(forKey: name) ?? "wait"
      let first = try warnings(Self.workload(annotations)).first
      #expect(first == "unknown annotation \(mistake) is ignored; check its spelling")
    }
  }

  @Test func annotationsOfOtherSoftwareAreNoTypos() throws {
    let others = Self.typos(of: "at-least-semaphore-pod-hook.kaidotio.github.io/key").union([
      "statefulset-hook.kaidotio.github.io/key", "prometheus.io/scrape", "example.github.io/key",
      HookIdentity.requeuedAtAnnotation, "key", "", "/",
    ])
    for name in others {
      #expect(try warnings(Self.workload(Self.guarded.merging([name: "1"]) { $1 })) == [])
    }
  }

  @Test func variantChecksOnlyItsOwnAnnotations() throws {
    let annotations = ["v." + Self.optIn: "true", Self.prefix + "polcy": "wait"]
    #expect(try warnings(Self.workload(annotations), variant: "v") == [])
    let own = ["v." + Self.optIn: "true", "v." + Self.prefix + "polcy": "wait"]
    #expect(try warnings(Self.workload(own), variant: "v").count == 1)
  }

  @Test(arguments: ["polcy", "length"])
  func unknownAnnotation(name: String) throws {
    var annotations = Self.guarded
    annotations[Self.prefix + name] = "1"
    #expect(
      try warnings(Self.workload(annotations)) == [
        "unknown annotation \(Self.prefix)\(name) is ignored; check its spelling"
      ])
  }

  @Test(arguments: [(nil, true), ("Allow", true), ("Forbid", false), ("Replace", false)])
  func aCronJobWhoseRunsCanPileUpIsWarned(policy: String?, isWarned: Bool) throws {
    var cronJob: JSONValue = ["spec": ["jobTemplate": Self.workload(Self.guarded)]]
    cronJob["spec"]?["concurrencyPolicy"] = policy.map(JSONValue.string)
    let found = try warnings(cronJob, kind: .cronJob)
    #expect(found.map { $0.contains("concurrencyPolicy: Forbid") } == (isWarned ? [true] : []))
  }

  /// Terminating Pods are not in the status, so no status prevents the warning.
  @Test(arguments: [["replicas": 1], ["replicas": 0], [:]] as [JSONValue])
  func guardingOrRenamingAnExistingWorkload(status: JSONValue) throws {
    var renamed = Self.guarded
    renamed[Self.prefix + "key"] = "other"
    for before in [[:], renamed, Self.guarded] {
      var old = Self.workload(before)
      old["status"] = status
      // A Deployment stops its holder first.
      #expect(try warnings(Self.workload(Self.guarded), old: old) == [])
      let found = try warnings(Self.workload(Self.guarded), old: old, kind: .statefulSet)
      #expect(found.count == (before == renamed ? 1 : 0))
      let withoutController = try warnings(
        Self.workload(Self.guarded), old: old, kind: .statefulSet, canDefer: false)
      #expect(withoutController.count == (before != Self.guarded ? 1 : 0))
    }
  }

  @Test(arguments: [
    (1, 2, 1, true), (2, 4, 3, true), (2, 3, 3, false), (0, 2, 1, false), (2, 2, 1, false),
  ])
  func addingTheGuardMustNotAddUnguardedPods(
    before: Int, after: Int, capacity: Int, isRefused: Bool
  ) throws {
    func refusal(_ kind: WorkloadKind, from annotations: [String: String]) throws -> String? {
      try AnnotationCheck(identity: .exactlyOne(variant: nil), kind: kind, canDefer: true).refusal(
        of: JSONDocument(parsing: Self.workload(Self.guarded, replicas: after).encoded).root,
        replacing: JSONDocument(parsing: Self.workload(annotations, replicas: before).encoded).root,
        capacity: capacity)
    }
    #expect((try refusal(.deployment, from: [:]) != nil) == isRefused)
    #expect(try refusal(.statefulSet, from: [:]) == nil)
  }
}
