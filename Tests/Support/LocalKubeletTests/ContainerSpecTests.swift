import JSON
import Testing

@testable import LocalKubelet

@Suite struct ContainerSpecTests {
  private let sandbox = PodSandbox(
    directory: "/pod", executables: HookExecutables(directory: "/built"),
    fields: ["metadata.uid": "u-1"], ports: [65531: 20000])

  private func sidecar(at address: String) -> JSONValue {
    [
      "name": "exactly-one-pod-sidecar", "restartPolicy": "Always",
      "args": ["sidecar", "--probe-address", .string(address), "--shared-directory", "/grant"],
      "env": [
        ["name": "POD_UID", "valueFrom": ["fieldRef": ["fieldPath": "metadata.uid"]]],
        ["name": "PLAIN", "value": "x"],
      ],
      "volumeMounts": [["name": "volume", "mountPath": "/grant"]],
      "lifecycle": ["postStart": ["exec": ["command": ["/pod-supervisor", "install", "/grant"]]]],
      "startupProbe": ["httpGet": ["path": "/startupz/1", "port": 65531], "timeoutSeconds": 25],
    ]
  }

  @Test func hookSidecarGetsLocalProgramsPathsAndPorts() {
    let spec = ContainerSpec(sidecar(at: ":65531"), isInit: true, in: sandbox)
    #expect(spec.isHookSidecar && spec.kind == .nativeSidecar)
    #expect(spec.environment == ["POD_UID": "u-1", "PLAIN": "x"])
    #expect(spec.command.first == "/built/exactly-one-pod-hook")
    #expect(spec.command.suffix(3) == ["/pod/volume", "--probe-address", "127.0.0.1:20000"])
    #expect(spec.postStart == ["/built/pod-supervisor", "install", "/pod/volume"])
    #expect(spec.startupProbe?.action == .http(path: "/startupz/1", port: 20000))
    #expect(spec.startupProbe?.timeoutSeconds == 25)
  }

  @Test func aUnixSocketStaysWhereItIs() {
    let spec = ContainerSpec(sidecar(at: "unix:@hook"), isInit: true, in: sandbox)
    #expect(spec.probePort == nil && spec.command.count { $0 == "--probe-address" } == 1)
  }

  @Test func startIsReportedFromInsideTheInnermostSupervisor() {
    let container: JSONValue = [
      "name": "app", "args": ["--", "/grants"],
      "command": ["/grant/pod-supervisor", "run", "--", "/b/pod-supervisor", "run", "--", "ls"],
      "volumeMounts": [["name": "volume", "mountPath": "/grant"]],
    ]
    let command = ContainerSpec(container, isInit: false, in: sandbox).command
    let options = ["run", "--termination-log", "/pod/app.termination-log", "--"]
    let supervisors = ["/pod/volume/pod-supervisor"] + options + ["/b/pod-supervisor"] + options
    #expect(command.starts(with: supervisors + ["/bin/sh"]))
    #expect(command.suffix(3) == ["ls", "--", "/grants"])
  }

  @Test func installingTheSupervisorIsNotReportedAsAStart() {
    let container: JSONValue = [
      "name": "install", "command": ["/pod-supervisor", "install", "/a"],
    ]
    let command = ContainerSpec(container, isInit: true, in: sandbox).command
    #expect(command == ["/built/pod-supervisor", "install", "/a"])
  }

  @Test(arguments: [
    ("$(NAME)", "value"), ("a$$b", "a$b"), ("$$(NAME)", "$(NAME)"), ("$(OTHER)", "$(OTHER)"),
    ("$", "$"), ("$(NAME", "$(NAME"), ("x$(NAME)y$(NAME)", "xvalueyvalue"),
  ])
  func variablesAreExpandedAsTheKubeletDoes(_ text: String, _ expanded: String) {
    #expect(ContainerSpec.expand(text, ["NAME": "value"]) == expanded)
  }
}
