import Testing

@testable import ServiceKit

@Suite struct BuildInfoTests {
  private func lines(_ registry: PrometheusRegistry) -> [String] {
    String(decoding: registry.expose(), as: UTF8.self).split(separator: "\n").map(String.init)
      .filter { $0.hasPrefix("hippocampus_build_info") }
  }

  @Test func aRegistryExposesItsComponent() {
    let version = CommandLineProgram.version
    #expect(
      lines(PrometheusRegistry(component: "http-kvs")) == [
        "hippocampus_build_info{component=\"http-kvs\",version=\"\(version)\"} 1"
      ])
    #expect(lines(PrometheusRegistry()) == [])
  }
}
