import ArgumentParser
import ServiceKit
import Testing

@testable import PodHook

@Suite struct ClusterOptionsTests {
  private struct Command: ParsableArguments {
    @OptionGroup var cluster: ClusterOptions
    @OptionGroup var usurpation: UsurpationOptions
  }

  private func read(
    _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> (configuration: ClusterConfiguration, faults: [OptionError]) {
    let command = try Command.parse(arguments)
    var reader = OptionReader(environment: environment)
    var configuration = command.cluster.resolve(
      &reader, environment: environment, identity: .exactlyOne(variant: nil))
    command.usurpation.resolve(&reader, &configuration)
    return (configuration, reader.faults)
  }

  @Test func noAPIAccessOutsideACluster() throws {
    let (configuration, faults) = try read([])
    #expect(faults == [])
    #expect(configuration.access == nil && configuration.accessError == nil)
    #expect(!configuration.isReaperEnabled && !configuration.deletesUsurped)
  }

  @Test func reaperIsDisabledWithoutAnAPIServer() throws {
    let (configuration, faults) = try read(["--enable-reaper"])
    #expect(faults == [])
    #expect(configuration.accessError?.contains("--kubeconfig") == true)
    #expect(
      try read(["--reaper-deletes-usurped"]).faults.map(\.option) == ["--reaper-deletes-usurped"])
  }

  @Test func unusableKubeconfigIsAnErrorOnlyAsAFlag() throws {
    let path = "/nowhere/config"
    let flag = try #require(try read(["--kubeconfig", path]).faults.first)
    #expect(flag.option == "--kubeconfig" && flag.value == path)
    #expect(flag.allowed.contains("no such file"))
    // KUBECONFIG may have been set for kubectl.
    let variable = try read([], ["KUBECONFIG": path])
    #expect(variable.faults == [])
    #expect(variable.configuration.accessError?.contains("no such file") == true)
  }
}
