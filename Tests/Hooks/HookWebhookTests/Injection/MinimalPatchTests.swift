import Coordination
import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// The fields of a container that can be supervised.
private let app = #""name":"app","command":["/app"]"#

/// The patch must leave unknown fields untouched.
@Suite struct MinimalPatchTests {
  private static let annotations = """
    "\(Pods.domain)/exactly-one-pod":"true","\(Pods.domain)/key":"k",\
    "\(Pods.domain)/expiration":"60"
    """

  private func review(metadata: String = "", spec: String) throws -> AdmissionRequest {
    let text = """
      {"kind":"AdmissionReview","apiVersion":"admission.k8s.io/v1","request":{"uid":"u",
      "kind":{"group":"","version":"v1","kind":"Pod"},"namespace":"demo","operation":"CREATE",
      "object":{"metadata":{"name":"p"\(metadata),"annotations":{\(Self.annotations)}},
      "spec":{\(spec)}}}}
      """
    return try AdmissionRequest(parsing: Array(text.utf8))
  }

  private func review(_ request: AdmissionRequest) async -> (PodAdmission.Verdict, AdmissionFixture)
  {
    let webhookFixture = AdmissionFixture()
    return (await webhookFixture.hook.review(request, deadline: .seconds(2000)), webhookFixture)
  }

  /// Every path that the patch names, so that nothing else can have changed.
  private func paths(_ verdict: PodAdmission.Verdict) throws -> [String] {
    let patch = try JSONValue(parsing: try #require(verdict.response.patch))
    return (patch.array ?? []).compactMap { $0["path"]?.string }
  }

  private static let expectedPaths = [
    "/metadata/annotations/exactly-one-pod-hook.kaidotio.github.io~1fencing-token",
    "/metadata/labels",
    "/metadata/labels/exactly-one-pod-hook.kaidotio.github.io~1managed",
    "/metadata/labels/exactly-one-pod-hook.kaidotio.github.io~1lock-id",
    "/spec/containers/0/command", "/spec/containers/0/volumeMounts", "/spec/volumes",
    "/metadata/annotations/backup.velero.io~1backup-volumes-excludes", "/spec/initContainers",
  ]

  @Test(arguments: [
    #""containers":[{\#(app)}],"futureField":{"deep":[1,{"x":null}]}"#,
    #""containers":[{\#(app),"huge":123456789012345678901234567890.12e+400}]"#,
    #""containers":[{\#(app),"odd":"\ud800 \u0000 \/"}],"negative":-0.0"#,
    #""containers":[{\#(app)}],"unread":{"a":1,"a":2}"#,
    #""containers":[{\#(app),"unread":[{"a":1,"a":2}]}],"":{"":""}"#,
  ])
  func thePatchNamesOnlyWhatItAdds(spec: String) async throws {
    let (verdict, _) = await review(try review(spec: spec))
    #expect(verdict.outcome == .granted)
    #expect(try paths(verdict) == Self.expectedPaths)
  }

  @Test func hugeNumbersAndUnknownFieldsAreInThePatchedPodAsSent() async throws {
    let request = try review(
      spec: #""containers":[{\#(app)}],"#
        + #""n":[1.0,1e400,100000000000000000001,-0],"x":{"y":[]}"#)
    let (verdict, webhookFixture) = await review(request)
    let before = try JSONValue(try #require(request.object))
    let admitted = try Admitted(verdict, before, webhookFixture.identity)
    #expect(admitted.pod["spec"]?["n"] == before["spec"]?["n"])
    #expect(
      admitted.pod["spec"]?["n"]?.array
        == [.number("1.0"), .number("1e400"), .number("100000000000000000001"), .number("-0")])
    #expect(admitted.pod["spec"]?["x"] == ["y": []])
  }

  /// JSON parsers disagree about duplicate keys, so the webhook must not act on either value.
  @Test(arguments: [
    (#","annotations":{}"#, #""containers":[{\#(app)}]"#, "annotations"),
    (#","labels":{},"labels":{}"#, #""containers":[{\#(app)}]"#, "labels"),
    ("", #""containers":[{\#(app)}],"containers":[]"#, "containers"),
    ("", #""containers":[{\#(app),"name":"exactly-one-pod-sidecar"}]"#, "name"),
    ("", #""containers":[{\#(app)}],"hostNetwork":true,"hostNetwork":false"#, "hostNetwork"),
    ("", #""containers":[{\#(app)}],"os":{"name":"linux","n\u0061me":"windows"}"#, "name"),
    (
      "", #""containers":[{\#(app),"resources":{"limits":{},"limits":{}}}]"#, "limits"
    ),
  ])
  func duplicateFieldsAreRejected(
    metadata: String, spec: String, field: String
  ) async throws {
    let (verdict, webhookFixture) = await review(try review(metadata: metadata, spec: spec))
    #expect(verdict.outcome == .ambiguous)
    #expect(verdict.response.denial?.code == 403)
    #expect(verdict.response.denial?.message.contains(field) == true)
    #expect(try await webhookFixture.store.owner(Example.key) == nil)
  }

  /// The kubelet replaces `$(NAME)` by a variable and `$$` by `$`.
  @Test(arguments: [
    ("$(POD_NAME", "$$(POD_NAME"), ("a$$b", "a$$$$b"), ("cost$", "cost$$"),
    ("$$(POD_NAME", "$$$$(POD_NAME"),
    // One grapheme cluster, in which the kubelet still sees a dollar sign.
    ("\u{0600}$(POD_NAME", "\u{0600}$$(POD_NAME"),
    ("$\u{0301}(POD_NAME", "$$\u{0301}(POD_NAME"),
  ])
  func dollarsReachTheSidecarAsWritten(key: String, argument: String) async throws {
    let admitted = try await AdmissionFixture().admit(Pods.pod(key: key))
    let sent = try #require(admitted.sidecar["args"]?[1]?.string)
    #expect(Array(sent.unicodeScalars) == Array(("demo/" + argument).unicodeScalars))
    #expect(Array(Kubelet.expand(sent).unicodeScalars) == Array(("demo/" + key).unicodeScalars))
  }
}

/// What the kubelet does to an argument (`expansion.Expand` in Kubernetes).
private enum Kubelet {
  static func expand(_ text: String) -> String {
    var result = ""
    var rest = Array(text.unicodeScalars)[...]
    while let scalar = rest.popFirst() {
      guard scalar == "$", let next = rest.first else {
        result.unicodeScalars.append(scalar)
        continue
      }
      if next == "$" {
        rest = rest.dropFirst()
        result += "$"
      } else if next == "(", let end = rest.firstIndex(of: ")") {
        rest = rest[(end + 1)...]
        result += "<expanded>"
      } else {
        result.unicodeScalars.append(scalar)
      }
    }
    return result
  }
}
