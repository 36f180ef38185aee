import JSON
import PodInjection
import Testing

@testable import HookAdmission

@Suite("Admission: a program that must be PID 1")
struct PIDNamespaceTests {
  private static let option = ["--pid-namespace", "true"]
  private static let seccomp: JSONValue = ["seccompProfile": ["type": "RuntimeDefault"]]

  private static func pod(_ context: JSONValue = [:], spec: [String: JSONValue] = [:]) -> JSONValue
  {
    Pods.app(
      ["command": ["/init"], "securityContext": context, "ports": [["containerPort": 80]]],
      spec: spec)
  }

  @Test(arguments: [["/init"], ["/init", "serve"], ["sh", "-c", "setup; exec /init"]])
  func s6OverlayGetsANamespaceAndKeepsLowPorts(command: [String]) async throws {
    let admitted = try await AdmissionFixture().admit(Pods.app(["command": .words(command)])).pod
    #expect(admitted.command() == Pods.wrapper(Self.option) + command)
    #expect(
      admitted["spec"]?["securityContext"]?["sysctls"]
        == [["name": "net.ipv4.ip_unprivileged_port_start", "value": "0"]])
  }

  private static let obstacles: [(JSONValue, String)] = [
    (pod(seccomp), "seccompProfile RuntimeDefault"),
    (pod(spec: ["securityContext": seccomp]), "seccompProfile RuntimeDefault"),
    (pod(["capabilities": ["drop": ["ALL"], "add": ["SETUID"]]]), "SETFCAP"),
    (pod(["capabilities": ["add": ["NET_ADMIN"]]]), "NET_ADMIN would have no effect"),
    (pod(spec: ["hostNetwork": true]), "port 80"),
  ]

  @Test(arguments: obstacles)
  func aRefusalNamesTheSetting(pod: JSONValue, setting: String) async throws {
    try await AdmissionFixture().expectRefusal(
      of: pod, .cannotFence, mentioning: setting, "SYS_ADMIN")
  }

  private static let unchanged: [JSONValue] = [
    pod(["capabilities": ["add": ["SYS_ADMIN", "NET_ADMIN"]]], spec: ["securityContext": seccomp]),
    pod(["privileged": true], spec: ["hostNetwork": true]),
    pod(["runAsUser": 1000, "capabilities": ["drop": ["ALL"]]]),
    pod(
      ["seccompProfile": ["type": "Unconfined"]],
      spec: [
        "securityContext": [
          "seccompProfile": ["type": "RuntimeDefault"],
          "sysctls": [["name": "net.ipv4.ip_unprivileged_port_start", "value": "80"]],
        ]
      ]),
  ]

  @Test(arguments: unchanged)
  func otherSettingsAreAcceptedAsTheyAre(pod: JSONValue) async throws {
    let admitted = try await AdmissionFixture().admit(pod).pod
    #expect(admitted.command() == Pods.wrapper(Self.option) + ["/init"])
    #expect(admitted["spec"]?["securityContext"] == pod["spec"]?["securityContext"])
  }
}
