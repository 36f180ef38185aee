package import ArgumentParser
import ExpositionFormats
import Prometheus
package import ServiceKit

/// The options of exporter-merger, except those for logging. A source is a Prometheus exporter
/// whose metrics it merges.
package struct MergerOptions: ParsableArguments, Sendable {
  @Option("address", .address, help: "The address for /metrics and /healthz.")
  package var address = ListenAddress.tcp(host: "", port: 8080)

  @Option(
    name: .customLong("url"),
    help: ArgumentHelp(
      "An exporter to scrape: \(SourceAddress.syntax). Repeat the option, or separate URLs with "
        + "spaces. The environment variable is MERGER_URLS.", valueName: "url"))
  var urls: [String] = OptionContext.variable("MERGER_URLS").map { [$0] } ?? []

  @Option(
    name: .customLong("bearer-token-file"),
    help: ArgumentHelp(
      "A URL from --url, and the absolute path of its bearer token. The file is read for each "
        + "scrape. Repeat the option, or separate entries with spaces.", valueName: "url=path"))
  var bearerTokenFiles: [String] = OptionContext.variable("BEARER_TOKEN_FILE").map { [$0] } ?? []

  @Option(
    name: .customLong("ca-file"),
    help: ArgumentHelp(
      "An https URL from --url, and the absolute path of a PEM file with the CAs to trust for it "
        + "instead of the system's. The file is read for each scrape. Repeat the option, or "
        + "separate entries with spaces.", valueName: "url=path"))
  var caFiles: [String] = OptionContext.variable("CA_FILE").map { [$0] } ?? []

  @Option(
    name: .customLong("certificate-file"),
    help: ArgumentHelp(
      "Like --ca-file, for the client certificate and its intermediates. It requires --key-file.",
      valueName: "url=path"))
  var certificateFiles: [String] = OptionContext.variable("CERTIFICATE_FILE").map { [$0] } ?? []

  @Option(
    name: .customLong("key-file"),
    help: ArgumentHelp(
      "Like --ca-file, for the unencrypted key of the client certificate.", valueName: "url=path"))
  var keyFiles: [String] = OptionContext.variable("KEY_FILE").map { [$0] } ?? []

  @Option(
    "timeout", .duration(in: .milliseconds(1)...(.seconds(3600))),
    help: """
      The timeout for each source. It is limited to 90% of Prometheus's scrape timeout \
      (default: that limit, or 10s if the client is not Prometheus).
      """)
  package var timeout: Duration?

  @Option(
    "max-body-bytes", .bytes(in: 1024...(1 << 30)),
    help: "The maximum size of one source's response, also after decompression.")
  package var maximumBodyBytes = 64 << 20

  @Option(
    "max-total-bytes", .bytes(in: 1024...(1 << 40)),
    help: """
      The maximum total size of the source responses in all concurrent scrapes. A source that \
      would exceed it is omitted.
      """)
  package var maximumTotalBytes = 256 << 20

  @Option(
    "source-label", .sourceLabel,
    help: """
      The label that identifies a sample's source. If it is empty, no label is added, and the \
      first source wins when several have the same series.
      """)
  package var sourceLabel = MergerOptions.defaultSourceLabel

  @OptionGroup var shutdown: ShutdownOptions

  static let defaultSourceLabel = "merger_url"

  package init() {}

  /// The sources in `--url`, with their token files and TLS files.
  package var sources: [Source] { sources { _, _ in } }

  package func validate() {
    // Errors do not quote an entry: it may contain a password, or a token instead of a path.
    let words = Self.words(urls)
    if words.isEmpty {
      OptionContext.reject("url", value: nil, allowed: "at least one URL, in --url or MERGER_URLS")
    } else if words.contains(where: { SourceAddress($0) == nil }) {
      OptionContext.reject(
        "url", value: nil, allowed: "\(SourceAddress.syntax), in --url or MERGER_URLS")
    }
    _ = sources { OptionContext.reject($0, value: nil, allowed: $1) }
  }

  /// - Parameter reject: Receives the option and what it allows, for each invalid entry.
  private func sources(reject: (String, String) -> Void) -> [Source] {
    var sources = Source.all(Self.words(urls).compactMap { SourceAddress($0) })
    let addresses = sources.map(\.address)
    let tokens = Self.paths(bearerTokenFiles, for: addresses) { reject("bearer-token-file", $0) }
    let authorities = Self.paths(caFiles, for: addresses) { reject("ca-file", $0) }
    let certificates = Self.paths(certificateFiles, for: addresses) {
      reject("certificate-file", $0)
    }
    let keys = Self.paths(keyFiles, for: addresses) { reject("key-file", $0) }
    for (index, address) in addresses.enumerated() {
      let tls = SourceTLS(
        caFile: authorities[index], certificateFile: certificates[index], keyFile: keys[index])
      if tokens[index] != nil, !address.acceptsBearerToken {
        reject("bearer-token-file", "no token file for file: URLs or URLs with credentials")
      }
      if tls != SourceTLS(), !address.usesTLS {
        reject("url", "an https URL for each source with a CA file, certificate or key")
      }
      if (tls.certificateFile == nil) != (tls.keyFile == nil) {
        reject("key-file", "a key for exactly the URLs in --certificate-file")
      }
      sources[index].bearerTokenFile = tokens[index]
      sources[index].tls = tls
    }
    return sources
  }

  /// Parses `URL=PATH` entries, and returns the paths by the index of their URL in `addresses`.
  ///
  /// - Parameter reject: Receives what is allowed, for each invalid entry.
  private static func paths(
    _ entries: [String], for addresses: [SourceAddress], reject: (String) -> Void
  ) -> [Int: String] {
    var paths: [Int: String] = [:]
    for entry in words(entries) {
      guard let separator = entry.lastIndex(of: "="),
        let address = SourceAddress(String(entry[..<separator])),
        entry[separator...].hasPrefix("=/")
      else {
        reject("URL=PATH, with an absolute path that has no '='")
        continue
      }
      let matches = addresses.indices.filter { addresses[$0] == address }
      guard matches.count == 1, let index = matches.first else {
        reject("a URL that is given exactly once in --url")
        continue
      }
      if paths[index] != nil { reject("one file per URL") }
      paths[index] = String(entry[separator...].dropFirst())
    }
    return paths
  }

  private static func words(_ values: [String]) -> [String] {
    values.flatMap { $0.split(whereSeparator: \.isWhitespace).map(String.init) }
  }
}

extension OptionFormat<String> {
  fileprivate static var sourceLabel: Self {
    .string(
      allowed: "a label name (letters, digits and '_') that does not start with a digit or '__' "
        + "and is not 'le' or 'quantile', or an empty string"
    ) { text in
      let isName =
        (try? MetricLabel(text, "")) != nil && !text.hasPrefix("__")
        && !FamilyKind.allCases.contains { $0.boundLabel == text }
      return text.isEmpty || isName
    }
  }
}
