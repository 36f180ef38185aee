import ArgumentParser
import FoundationEssentials
import JSON
import LocalServers
import Logging
import NIOHTTP1
import NIOPosix
import PodInjection
import ServiceKit
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import Kubernetes
@testable import StoreAccess

/// Look-ups in a real registry that requires a password.
@Suite struct RegistryImageLookupTests {
  private struct Fixture {
    let registry: RegistryServer
    let digest: String
    var image: String { "\(registry.address)/app:1" }

    init(_ processes: LocalProcesses) async throws {
      let pushed = try await RegistryServer(in: processes).push(
        "app", tag: "1", run: ["Cmd": ["a"]])
      digest = try #require(pushed["digest"]?.string)
      registry = try await RegistryServer(
        in: processes, authentication: RegistryServer.passwordSettings(in: processes))
    }

    func logins(_ password: String) -> JSONValue {
      [registry.address: ["username": "reader", "password": .string(password)]]
    }

    func lookup(
      _ arguments: [String], access: KubernetesConfiguration? = nil
    ) throws -> RegistryImageLookup {
      try RegistryImageLookup(
        .read(arguments, ["PRIVATE_REGISTRIES": "http://\(registry.address)"]),
        cluster: ClusterAccess(namespace: "hook", configuration: access),
        logger: Logger(label: "test"))
    }
  }

  /// Returns the pinned image, or the error's text.
  private func outcome(
    _ lookup: RegistryImageLookup, _ image: String, secrets: [String] = [],
    namespace: String = "default"
  ) async -> String {
    do {
      return try await lookup.command(
        ofImage: image, architecture: nil, pullSecrets: secrets, namespace: namespace,
        timeout: .seconds(120)
      ).pinnedImage
    } catch {
      return error.description
    }
  }

  @Test func theConfigurationFileIsReloaded() async throws {
    try await withLocalProcesses { processes in
      let fixture = try await Fixture(processes)
      let file = URL(filePath: processes.directory + "/config.json")
      try Data(fixture.logins("outdated").encoded).write(to: file)
      let lookup = try fixture.lookup(["--registry-config", file.path()])
      #expect(await outcome(lookup, fixture.image).contains("401"))
      try Data(fixture.logins("secret").encoded).write(to: file, options: .atomic)
      let pinned = "\(fixture.image)@\(fixture.digest)"
      #expect(await outcome(lookup, fixture.image) == pinned)
      #expect(await outcome(lookup, pinned) == pinned)
    }
  }

  @Test func pullSecretsAreReadFromThePodsNamespace() async throws {
    try await withLocalProcesses { processes in
      let fixture = try await Fixture(processes)
      let access = try KubernetesConfiguration(
        kubeconfigs: [await processes.startKubernetesServer().kubeconfig],
        readFile: ClusterAccess.readFile)
      let client = KubernetesClient(
        access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
        readFile: ClusterAccess.readFile)
      let logins = fixture.logins("secret")
      let files: [(name: String, type: String, key: String, content: JSONValue)] = [
        ("new", "kubernetes.io/dockerconfigjson", ".dockerconfigjson", ["auths": logins]),
        ("old", "kubernetes.io/dockercfg", ".dockercfg", logins),
        ("opaque", "Opaque", ".dockercfg", logins),
      ]
      for file in files {
        let secret: JSONValue = [
          "metadata": ["name": .string(file.name)], "type": .string(file.type),
          "data": [file.key: .string(Data(file.content.encoded).base64EncodedString())],
        ]
        _ = try await client.perform(
          .init(method: .POST, target: "/api/v1/namespaces/default/secrets", body: secret.encoded))
      }

      let lookup = try fixture.lookup(["--read-pull-secrets"], access: access)
      let image = fixture.image
      for secrets in [["new"], ["missing", "old"]] {
        #expect(await outcome(lookup, image, secrets: secrets) == "\(image)@\(fixture.digest)")
      }
      #expect(await outcome(lookup, image, secrets: ["opaque"]).contains("its type is not"))
      let elsewhere = await outcome(lookup, image, secrets: ["new"], namespace: "kube-system")
      #expect(elsewhere.contains("401") && elsewhere.contains("the pull Secret new was skipped"))
      let optedOut = try fixture.lookup([], access: access)
      #expect(await outcome(optedOut, image, secrets: ["new"]).contains("--read-pull-secrets"))
    }
  }
}
