import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: volumes that a second node may mount")
struct VolumeClientTests {
  private static let claimVolume = #"{"name":"v","persistentVolumeClaim":{"claimName":"data"}}"#
  private static let csi = #""csi":{"driver":"disk.example"}"#
  private static let flex = #""flexVolume":{"driver":"test/disk"}"#
  private static let missing = StubAPIServer.Response.json(404, "{}")
  private static let unattached =
    "its claim data has the driver disk.example, which needs no attachment"

  private static func claim(_ mode: String = "ReadWriteOnce") -> StubAPIServer.Response {
    .json(#"{"spec":{"volumeName":"pv","accessModes":["\#(mode)"]}}"#)
  }

  private static func volume(_ source: String, modes: String = "ReadWriteOnce")
    -> StubAPIServer.Response
  {
    .json(#"{"spec":{\#(source),"accessModes":["\#(modes.replacing(" ", with: "\",\""))"]}}"#)
  }

  private static func driver(attaches: Bool) -> StubAPIServer.Response {
    .json(#"{"spec":{"attachRequired":\#(attaches)}}"#)
  }

  private static func node(attached name: String) -> StubAPIServer.Response {
    .json(#"{"status":{"volumesAttached":[{"name":"\#(name)"}]}}"#)
  }

  /// Returns the finding, and the paths of the requests after that for the Pod.
  private func finding(
    _ volumes: String, _ responses: [StubAPIServer.Response], gracePeriod: Int = 30,
    state: String = "running"
  ) async throws -> (VolumeClient.Finding, [String]) {
    let pod = #"""
      {"metadata":{"namespace":"shop","name":"a","uid":"u"},
       "spec":{"nodeName":"n","terminationGracePeriodSeconds":\#(gracePeriod),"volumes":[\#(volumes)]},
       "status":{"containerStatuses":[{"name":"app","state":{"\#(state)":{}}}]}}
      """#
    return try await StubAPIServer.with([.json(pod)] + responses) { client, api in
      let finding = try await VolumeClient(client).check(
        volumesOf: .init(namespace: "shop", name: "a", uid: "u"))
      return (finding, api.requests.dropFirst().map { String($0.line.dropFirst("GET ".count)) })
    }
  }

  /// Like ``finding(_:_:gracePeriod:state:)``, with the text of a finding that is not safe.
  private func check(_ volumes: String, _ responses: [StubAPIServer.Response]) async throws -> (
    String?, [String]
  ) {
    let (finding, paths) = try await finding(volumes, responses)
    if case .unsafe(let problem) = finding { return (problem, paths) }
    #expect(finding == .safe)
    return (nil, paths)
  }

  static let safeClaims: [[StubAPIServer.Response]] = [
    [claim(), volume(csi), driver(attaches: true)], [claim(), volume(csi), missing],
    [claim("ReadWriteOncePod"), volume(csi, modes: "ReadWriteOncePod"), driver(attaches: true)],
    [claim(), volume(#""awsElasticBlockStore":{}"#)], [claim(), volume(#""nfs":{}"#)],
    [claim(), volume(#""csi":{"driver":"nfs.csi.k8s.io"}"#)],
    [claim("ReadWriteMany"), volume(csi, modes: "ReadWriteMany")],
    [claim("ReadOnlyMany"), volume(csi, modes: "ReadOnlyMany")],
    [claim(), volume(flex), node(attached: "flexvolume-test/disk/pv")],
  ]

  @Test(arguments: safeClaims)
  func aClaimIsSafeIfItNeedsAnAttachmentIsNFSOrIsForManyNodes(responses: [StubAPIServer.Response])
    async throws
  {
    let (problem, paths) = try await check(Self.claimVolume, responses)
    #expect(problem == nil)
    #expect(paths.count == responses.count)
  }

  /// The source of a volume, the lists of its Node that have the disk `d`, and whether a deletion is safe.
  static let freedClaims: [(String, [String], Bool)] = [
    (#""csi":{"driver":"disk.example","volumeHandle":"d"}"#, ["attached", "in use"], false),
    (#""csi":{"driver":"disk.example","volumeHandle":"d"}"#, ["attached"], true),
    (#""csi":{"driver":"disk.example","volumeHandle":"d"}"#, ["in use"], true),
    (#""csi":{"driver":"disk.example","volumeHandle":"other"}"#, ["attached", "in use"], true),
    (#""awsElasticBlockStore":{}"#, ["attached", "in use"], false),
    (#""nfs":{}"#, ["attached", "in use"], true),
  ]

  @Test(arguments: freedClaims, [(0, "running"), (30, "waiting")])
  func aDeletionMustNotFreeAClaimThatMayBeMounted(
    claim: (source: String, lists: [String], isSafe: Bool), pod: (gracePeriod: Int, state: String)
  ) async throws {
    let disk = #""kubernetes.io/csi/disk.example^d""#
    let attached = claim.lists.contains("attached") ? #"{"name":\#(disk)}"# : ""
    let inUse = claim.lists.contains("in use") ? disk : ""
    let node = StubAPIServer.Response.json(
      #"{"metadata":{"name":"n"},"status":{"volumesAttached":[\#(attached)],"volumesInUse":[\#(inUse)]}}"#
    )
    let driver = claim.source.contains("csi") ? [Self.driver(attaches: true)] : []
    let (finding, _) = try await finding(
      Self.claimVolume, [Self.claim(), Self.volume(claim.source)] + driver + [node],
      gracePeriod: pod.gracePeriod, state: pod.state)
    let problem =
      "Kubernetes would detach its claim data after a deletion, because the Pod has no "
      + (pod.gracePeriod == 0 ? "grace period" : "running container")
    #expect(finding == (claim.isSafe ? .safe : .unsafeOnceDeleted(problem)))
  }

  static let unsafeClaims: [([StubAPIServer.Response], String)] = [
    ([claim(), volume(csi), driver(attaches: false)], unattached),
    (
      [claim(), volume(csi, modes: "ReadWriteOnce ReadOnlyMany"), driver(attaches: true)],
      "several nodes can attach"
    ),
    (
      [claim(), volume(csi, modes: "ReadWriteOnce ReadWriteMany"), driver(attaches: false)],
      unattached
    ),
    (
      [claim(), volume(csi, modes: "ReadWriteOnce ReadWriteMany"), driver(attaches: true)],
      "several nodes can attach"
    ),
    ([claim(), volume(#""local":{}"#)], "has the driver local"),
    ([claim(), volume(#""futureDisk":{}"#)], "has the driver unknown"),
    (
      [claim(), volume(flex), node(attached: "flexvolume-test/disk/other")],
      "has the driver test/disk"
    ),
    ([missing], "has no PersistentVolume"), ([.json(#"{"spec":{}}"#)], "has no PersistentVolume"),
    ([claim(), missing], "has no PersistentVolume"),
    ([claim(), .json(403, "{}")], "cannot be checked"),
    ([claim(), volume(csi), .json(500, "{}")], "cannot be checked"),
  ]

  @Test(arguments: unsafeClaims)
  func anyOtherClaimIsNamed(responses: [StubAPIServer.Response], reason: String) async throws {
    let problem = try #require(try await check(Self.claimVolume, responses).0)
    #expect(problem.hasPrefix("its claim data "))
    #expect(problem.contains(reason))
  }

  @Test func oneUnsafeVolumeAmongSafeOnesCounts() async throws {
    let volumes = #"{"name":"c","configMap":{}},\#(Self.claimVolume),{"name":"lun","iscsi":{}}"#
    let (problem, _) = try await check(volumes, Self.safeClaims[0])
    #expect(problem?.hasPrefix("its volume lun (iscsi)") == true)
  }

  @Test func aGenericEphemeralVolumeIsAClaim() async throws {
    let (problem, paths) = try await check(
      #"{"name":"scratch","ephemeral":{}}"#, Self.safeClaims[0])
    #expect(problem == nil)
    #expect(
      paths == [
        "/api/v1/namespaces/shop/persistentvolumeclaims/a-scratch", "/api/v1/persistentvolumes/pv",
        "/apis/storage.k8s.io/v1/csidrivers/disk.example",
      ])
  }
}
