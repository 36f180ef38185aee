import AsyncHTTPClient
import Core
import Glibc
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The serving certificate changes while the webhook serves.
@Suite(.serialized) struct WebhookCertificateTests {
  private static let plain = review(plainPod("plain")).encoded

  /// Sends requests on several connections before, while and after `body` runs. None may fail.
  private func underLoad(
    _ hook: HookProcess, authorityPath: String, _ body: () async throws -> Void
  ) async throws {
    let (isOver, responses) = (Observed(false), Observed(0))
    let connections = Soak.size(4, soaking: 32)
    try await withClient(trusting: authorityPath, connections: connections) { client in
      try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<connections {
          group.addTask {
            while !isOver.current {
              let reply = try await client.post(hook.address, Self.plain)
              #expect(reply.response?["allowed"] == true)
              responses.update { $0 += 1 }
              if !Soak.isOn { try await Task.sleep(for: .milliseconds(200)) }
            }
          }
        }
        defer { isOver.update { $0 = true } }
        try await waitUntil("requests succeed") { responses.current >= connections }
        try await body()
        let before = responses.current
        try await waitUntil("requests still succeed") { responses.current > before + connections }
        isOver.update { $0 = true }
        try await group.waitForAll()
      }
    }
  }

  private func expect(_ serialNumber: [UInt8], on hook: HookProcess) async throws {
    try await poll("new connections see the new certificate") {
      try await RawConnection.serialNumber(onPort: hook.port) == serialNumber ? true : nil
    }
  }

  private func start(
    _ certificates: TestCertificates, _ directory: String? = nil, in processes: LocalProcesses
  ) async throws -> HookProcess {
    // The last one of two equal options counts.
    try await HookProcess.start(
      HookProcess.Settings(
        executable: HookExecutables.built[.exactlyOne], certificates: certificates,
        redisAddresses: ["127.0.0.1:1"],
        arguments: ["--lock-mode", "memory"] + (directory.map { ["--certDir", $0] } ?? [])),
      in: processes)
  }

  @Test func certificateRotationFailsNoRequest() async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      let hook = try await start(certificates, in: processes)
      let before = try await RawConnection.serialNumber(onPort: hook.port)
      try await underLoad(hook, authorityPath: certificates.authorityPath) {
        for _ in 0..<2 {
          let serialNumber = try certificates.reissue()
          #expect(serialNumber != before)
          try await expect(serialNumber, on: hook)
        }
      }
      #expect(hook.process.exitStatus == nil)
    }
  }

  @Test func aSecretThatKubernetesSwapsIsNoticed() async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("authority"))
      let mount = try processes.newDirectory("mount")
      _ = try publish(certificates, version: "..1", in: mount)
      for name in ["tls.crt", "tls.key"] {
        #expect(symlink("..data/\(name)", "\(mount)/\(name)") == 0)
      }
      let hook = try await start(certificates, mount, in: processes)
      try await underLoad(hook, authorityPath: certificates.authorityPath) {
        let serialNumber = try publish(certificates, version: "..2", in: mount)
        try await expect(serialNumber, on: hook)
      }
    }
  }

  /// As the kubelet does: a new directory, then `..data` swapped in one step.
  private func publish(
    _ certificates: TestCertificates, version: String, in mount: String
  ) throws -> [UInt8] {
    let pair = try certificates.issue(commonName: "localhost")
    let directory = "\(mount)/\(version)"
    #expect(mkdir(directory, 0o700) == 0)
    try write(pair.certificate, to: "\(directory)/tls.crt")
    try write(pair.key, to: "\(directory)/tls.key")
    #expect(symlink(version, "\(mount)/..data_tmp") == 0)
    #expect(rename("\(mount)/..data_tmp", "\(mount)/..data") == 0)
    return pair.serialNumber
  }

  private func write(_ text: String, to path: String) throws {
    let file = try #require(fopen(path, "w"))
    defer { fclose(file) }
    #expect(fputs(text, file) >= 0)
  }

  @Test(arguments: [false, true])
  func aBadCertificateLeavesTheLastGoodOneInUse(isForeignKey: Bool) async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("certificates"))
      let hook = try await start(certificates, in: processes)
      let good = try await RawConnection.serialNumber(onPort: hook.port)
      if isForeignKey {
        try write(certificates.issue(commonName: "localhost").key, to: certificates.keyPath)
      } else {
        try write("-----BEGIN CERTIFICATE-----\nnonsense\n", to: certificates.certificatePath)
      }
      try await withDeadline(.seconds(120), "the bad certificate is noticed") {
        try await hook.process.line(containing: "Certificate not reloaded")
      }
      #expect(try await RawConnection.serialNumber(onPort: hook.port) == good)
      try await expect(certificates.reissue(), on: hook)
    }
  }
}
