extension CommandLineProgram {
  /// What runs, for `--version` and the metric `hippocampus_build_info`: the tag that the image was
  /// made with, and elsewhere the number of the sources.
  package static let version = version(environment: ProcessEnvironment.current)

  static func version(environment: [String: String]) -> String {
    guard let tag = environment["HIPPOCAMPUS_VERSION"], !tag.isEmpty else { return "0.1.0" }
    return tag
  }
}
