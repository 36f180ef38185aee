import JSON
import LocalKubelet
import TestSupport
import Testing

/// The annotations' names.
func annotation(_ short: String, variant: String? = nil) -> String {
  "\(variant.map { "\($0)." } ?? "")exactly-one-pod-hook.kaidotio.github.io/\(short)"
}

/// The expiration, in seconds, of a lock that a test lets expire. Its sidecar gives up 9 s after
/// taking the lock, unless it has renewed it.
let shortExpiration = 12

/// A container that runs a shell script.
func container(_ name: String, _ script: String) -> JSONValue {
  ["name": .string(name), "image": "example.test/app:1", "command": ["sh", "-c", .string(script)]]
}

/// A container that prints `ready` once it ignores SIGTERM.
let containerIgnoringSIGTERM = container("app", "trap '' TERM; echo ready; sleep 1000")

/// A bare Pod without hook annotations.
func plainPod(_ name: String) -> JSONValue {
  [
    "apiVersion": "v1", "kind": "Pod",
    "metadata": ["name": .string(name), "namespace": "team-a"],
    "spec": [
      "containers": [
        ["name": "app", "image": "example.test/app:1", "command": ["sleep", "1000"]]
      ],
      "terminationGracePeriodSeconds": 120,
    ],
  ]
}

/// A bare Pod that shares `key` with others.
func guardedPod(
  _ name: String, key: String, expiration: Int = 120, policy: String? = nil, variant: String? = nil
) -> JSONValue {
  var pod = plainPod(name)
  pod.addLockAnnotations(for: key, expiration: expiration, policy: policy, variant: variant)
  return pod
}

extension JSONValue {
  /// Adds the annotations by which a Pod is guarded.
  mutating func addLockAnnotations(
    for key: String, expiration: Int = 120, policy: String? = nil, variant: String? = nil
  ) {
    var annotations = self["metadata"]?["annotations"] ?? [:]
    annotations[annotation("exactly-one-pod", variant: variant)] = "true"
    annotations[annotation("key", variant: variant)] = .string(key)
    annotations[annotation("expiration", variant: variant)] = .string(String(expiration))
    if let policy { annotations[annotation("policy", variant: variant)] = .string(policy) }
    self["metadata"]?["annotations"] = annotations
  }

  mutating func rename(_ name: String) { self["metadata"]?["name"] = .string(name) }

  mutating func set(gracePeriod: Int) {
    self["spec"]?["terminationGracePeriodSeconds"] = .number(String(gracePeriod))
  }

  /// Changes the arguments of the first sidecar, be it a native sidecar or an ordinary container.
  mutating func editSidecarArguments(_ edit: ([String]) -> [String]) throws {
    let sidecar = try #require(sidecars.first)
    let arguments = try #require(sidecar["args"]?.array).compactMap(\.string)
    for list in ["initContainers", "containers"] {
      guard var containers = self["spec"]?[list]?.array,
        let index = containers.firstIndex(of: sidecar)
      else { continue }
      containers[index]["args"] = .array(edit(arguments).map(JSONValue.string))
      self["spec"]?[list] = .array(containers)
    }
  }

  /// Appends options to the first sidecar's arguments. They override those that it already has.
  mutating func appendSidecarArguments(_ arguments: String...) throws {
    try editSidecarArguments { $0 + arguments }
  }

  /// The containers of a Pod that are the hook's.
  var sidecars: [JSONValue] {
    let spec = self["spec"]
    let all = (spec?["initContainers"]?.array ?? []) + (spec?["containers"]?.array ?? [])
    return all.filter { $0["args"]?.array?.first?.string == "sidecar" }
  }

  /// The token that the only sidecar of a Pod was given.
  var sidecarToken: String? {
    guard sidecars.count == 1, let arguments = sidecars[0]["args"]?.array, arguments.count > 2
    else { return nil }
    return arguments[2].string
  }

  /// The fencing token in the Pod's annotation.
  var fencingToken: Int? {
    self["metadata"]?["annotations"]?[annotation("fencing-token")]?.string.flatMap { Int($0) }
  }
}

extension LocalKubelet {
  /// Creates a Pod that must be refused.
  func refusal(of pod: JSONValue) async throws -> PodRefusal {
    do {
      let pod = try await create(pod)
      throw LocalKubeletError(.webhook, "Pod \(pod.name) was admitted although it must not be")
    } catch let refusal as PodRefusal {
      return refusal
    }
  }

  /// Returns the refusal of a Pod, once the webhook has reconnected to its store.
  func refusalAfterReconnecting(of pod: JSONValue) async throws -> PodRefusal {
    try await poll("the webhook reaches its store") { () -> PodRefusal? in
      let refusal = try await self.refusal(of: pod)
      return refusal.code == 500 ? nil : refusal
    }
  }

  /// Creates a Pod and waits until its application runs.
  func run(_ object: JSONValue) async throws -> RunningPod {
    let pod = try await create(object)
    try await pod.wait(for: .appRunning)
    return pod
  }

  /// Requests admission of a Pod until it is granted. Does not start the Pod.
  ///
  /// - Returns: The admitted Pod, and when the granted request was sent.
  func admitEventually(
    _ pod: JSONValue
  ) async throws -> (pod: JSONValue, requested: ContinuousClock.Instant) {
    try await poll("\(pod["metadata"]?["name"]?.string ?? "") is admitted") {
      let requested = ContinuousClock.now
      do {
        return (try await self.admit(pod).pod, requested)
      } catch is PodRefusal {
        return nil
      }
    }
  }
}

extension RunningPod {
  /// How often an event has occurred.
  func count(_ event: PodEvent) -> Int { events.count { $0.event == event } }

  /// Waits until a sidecar of this Pod has logged `text`.
  func log(_ text: String) async throws {
    try await waitUntil("\(name) logs “\(text)”") {
      self.sidecarOutput.contains { $0.contains(text) }
    }
  }

  /// Waits until the sidecar has found that another Pod holds the lock.
  func waitUntilQueued() async throws { try await log("waiting for the lock") }

  func waitForApplication(toPrint line: String) async throws {
    try await waitUntil("\(name) prints “\(line)”") { self.applicationOutput.contains(line) }
  }

  /// Waits until the sidecar reports that it holds the lock.
  func heldLock(of container: String? = nil) async throws -> SidecarLock {
    try await eventually("the sidecar of \(name) holds its lock") {
      guard let lock = try? await self.lock(of: container), lock.held else { return nil }
      return lock
    }
  }
}
