package import ArgumentParser
import Prometheus
package import ServiceKit

/// The command-line options of exporter-merger, except those for logging. A source is a Prometheus
/// exporter whose metrics it merges.
package struct MergerOptions: ParsableArguments {
  @Option(
    help: """
      The port for /metrics and /healthz, on all interfaces. The variable MERGER_PORT \
      overrides PORT (default: 8080).
      """)
  package var port: String?

  @Option(
    parsing: .singleValue,
    help: ArgumentHelp(
      "An exporter to scrape: \(SourceAddress.syntax). Repeat the option, or separate URLs with "
        + "spaces. The environment variable is MERGER_URLS.", valueName: "url"))
  package var url: [String] = []

  @Option(
    parsing: .singleValue,
    help: ArgumentHelp(
      "A URL from --url, and the absolute path of its bearer token. The file is read for each "
        + "scrape. Repeat the option, or separate entries with spaces.", valueName: "url=path"))
  package var bearerTokenFile: [String] = []

  @Option(
    help: """
      The timeout for each source. It is limited to 90% of Prometheus's scrape timeout \
      (default: that limit, or 10s if the client is not Prometheus).
      """)
  package var timeout: String?

  @Option(
    help: """
      The maximum size of one source's response in bytes, also after decompression (default: \
      67108864).
      """)
  package var maxBodyBytes: String?

  @Option(
    help: """
      The maximum total size of the source responses in all concurrent scrapes, in bytes. A \
      source that would exceed it is omitted (default: 268435456).
      """)
  package var maxTotalBytes: String?

  @Option(
    help: """
      The label that identifies a sample's source. If it is empty, no label is added, and \
      the first source wins when several have the same series (default: merger_url).
      """)
  package var sourceLabel: String?

  @Option(help: "How long in-flight scrapes may take during shutdown (default: 10s).")
  package var terminationGracePeriod: String?

  @Option(help: "How long to keep serving after SIGTERM before shutdown starts (default: 1s).")
  package var lameduck: String?

  @Option(
    name: .customLong("http-keepalive"),
    help: "Serve several requests on one connection: true or false (default: true).")
  package var httpKeepalive: String?

  package init() {}

  /// Validates the options. `environment` supplies `MERGER_PORT` and `MERGER_URLS`.
  package func resolve(
    _ reader: inout OptionReader, environment: [String: String] = ProcessEnvironment.current
  ) -> MergerConfiguration {
    MergerConfiguration(
      port: port(&reader, environment), sources: sources(&reader, environment),
      timeout: reader.value(
        "timeout", flag: timeout, allowed: "a duration such as 5s or 500ms, from 1ms to 1h"
      ) { text in
        Duration(text: text).flatMap {
          (Duration.milliseconds(1)...(.seconds(3600))).contains($0) ? $0 : nil
        }
      },
      maximumBodyBytes: reader.integer(
        "max-body-bytes", flag: maxBodyBytes, default: 64 << 20, in: 1024...(1 << 30)),
      maximumTotalBytes: reader.integer(
        "max-total-bytes", flag: maxTotalBytes, default: 256 << 20, in: 1024...(1 << 40)),
      sourceLabel: reader.value(
        "source-label", flag: sourceLabel, default: MergerConfiguration.sourceLabel,
        allowed: "a label name (letters, digits and '_') that does not start with a digit or '__' "
          + "and is not 'le' or 'quantile', or an empty string"
      ) { text in
        let isName =
          (try? MetricLabel(text, "")) != nil && !text.hasPrefix("__")
          && !FamilyKind.allCases.contains { $0.boundLabel == text }
        return text.isEmpty || isName ? text : nil
      },
      terminationGracePeriod: reader.duration(
        "termination-grace-period", flag: terminationGracePeriod, default: .seconds(10)),
      lameDuck: reader.duration(
        "lameduck", flag: lameduck, default: .seconds(1), in: .zero...(.seconds(300))),
      keepsAlive: reader.value(
        "http-keepalive", flag: httpKeepalive, default: true, allowed: "true or false",
        parse: OptionReader.parseBool))
  }

  private func port(_ reader: inout OptionReader, _ environment: [String: String]) -> Int {
    let fallback = 8080
    // Kubernetes sets `MERGER_PORT` to a `tcp://` address if a Service is named `merger`.
    guard port == nil, let text = environment["MERGER_PORT"], !text.isEmpty,
      !text.hasPrefix("tcp://")
    else {
      return reader.integer("port", flag: port, default: fallback, in: 0...65535)
    }
    if let port = Int(text), (0...65535).contains(port) { return port }
    reader.rejectVariable(
      "MERGER_PORT", value: text, allowed: "a whole number from 0 to 65535")
    return fallback
  }

  private func sources(
    _ reader: inout OptionReader, _ environment: [String: String]
  ) -> [Source] {
    let isFlag = !url.isEmpty
    let values = isFlag ? url : [environment["MERGER_URLS"] ?? ""]
    let urls = values.flatMap { $0.split(whereSeparator: \.isWhitespace).map(String.init) }
    if urls.isEmpty {
      reader.reject("url", value: nil, allowed: "at least one URL, in --url or MERGER_URLS")
    }
    var addresses: [SourceAddress] = []
    for text in urls {
      if let address = SourceAddress(text) {
        addresses.append(address)
      } else {
        // The value is omitted because it may contain a password.
        let allowed = SourceAddress.syntax
        if isFlag {
          reader.reject("url", value: nil, allowed: allowed)
        } else {
          reader.rejectVariable("MERGER_URLS", value: nil, allowed: allowed)
        }
      }
    }
    var sources = Source.all(addresses)
    assignTokenFiles(to: &sources, &reader)
    return sources
  }

  private func assignTokenFiles(to sources: inout [Source], _ reader: inout OptionReader) {
    let name = "bearer-token-file"
    let flag = bearerTokenFile.isEmpty ? nil : bearerTokenFile.joined(separator: " ")
    let text: String = reader.string(name, flag: flag, default: "")
    // Errors do not quote the entry: it may contain a password, or a token instead of a path.
    for entry in text.split(whereSeparator: \.isWhitespace) {
      guard let separator = entry.lastIndex(of: "="),
        let address = SourceAddress(String(entry[..<separator])),
        entry[separator...].hasPrefix("=/")
      else {
        reader.reject(name, value: nil, allowed: "URL=PATH, with an absolute path that has no '='")
        continue
      }
      let matches = sources.indices.filter { sources[$0].address == address }
      guard matches.count == 1, let index = matches.first else {
        reader.reject(name, value: nil, allowed: "a URL that is given exactly once in --url")
        continue
      }
      guard address.acceptsBearerToken, sources[index].bearerTokenFile == nil else {
        reader.reject(
          name, value: nil,
          allowed: "one token file per URL, and none for file: URLs or URLs with credentials")
        continue
      }
      sources[index].bearerTokenFile = String(entry[separator...].dropFirst())
    }
  }
}
