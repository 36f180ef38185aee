import ArgumentParser
import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit

/// `cortex-api keys personal`, a client of a gateway's `/v1/keys`.
struct PersonalKeysCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "personal",
    abstract: "Manage your own keys at a running gateway, with your token.",
    subcommands: [Create.self, List.self, Revoke.self])

  struct Create: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Create a key and print it. It is not shown again.")

    @OptionGroup var gateway: GatewayClient
    @Option(help: "A name that tells your keys apart, such as laptop.")
    var name: String?

    func run() async throws {
      var body: JSONValue = [:]
      body["name"] = name.map(JSONValue.string)
      let key = try await gateway.send(.POST, body: body.encoded)
      guard let secret = key.member("key")?.string else {
        throw FatalError("the response has no key")
      }
      StandardStream.write("The key expires at \(timestamp("expires_at", of: key)).\n", to: 2)
      print(secret)
    }
  }

  struct List: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "List your keys, without their secrets.")

    @OptionGroup var gateway: GatewayClient

    func run() async throws {
      let keys = try await gateway.send(.GET).member("data")?.elements ?? []
      let rows: [[String]] = keys.map { key in
        [
          key.member("id")?.string ?? "-", key.member("name")?.string ?? "-",
          timestamp("created_at", of: key), timestamp("expires_at", of: key),
        ]
      }
      print(TextTable.text([["ID", "NAME", "CREATED", "EXPIRES"]] + rows), terminator: "")
    }
  }

  struct Revoke: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Revoke one of your keys, which also ends its open streams and sessions.")

    @OptionGroup var gateway: GatewayClient
    @Argument(help: "The key itself, its ID or its name.")
    var key: String

    func run() async throws {
      // A secret must not be in a URL, which proxies log.
      let name = KeyRing.id(of: key) ?? key
      guard PersonalKey.isNameOrID(name) else {
        throw UsageError(argument: "key", value: nil, allowed: "a key, its ID or its name")
      }
      let revoked = try await gateway.send(.DELETE, "/\(name)")
      print("revoked \(TextTable.printable(revoked.member("name")?.string ?? name))")
    }
  }

  private static func timestamp(_ field: String, of key: JSONNode) -> String {
    key.member(field)?.integer.map { RFC3339Timestamp.text(seconds: $0) } ?? "-"
  }

  /// The gateway's address and the user's token.
  struct GatewayClient: ParsableArguments {
    private static let timeout = Duration.seconds(30)

    @Option("cortex-url", .string, help: "The gateway's URL, such as https://llm.example.com/v1.")
    private var url: String?
    @Option(
      secret: "cortex-token",
      help: "A file with a token of your identity provider. Alternatively, set CORTEX_TOKEN.")
    private var token: Secret?

    /// Sends a request to a path below `/v1/keys`, and returns the body of a successful response.
    func send(_ method: HTTPMethod, _ path: String = "", body: [UInt8]? = nil) async throws
      -> JSONNode
    {
      guard let server = url.flatMap({ try? ServerURL($0) }), let origin = HTTPOrigin(server) else {
        throw UsageError("cortex-url", value: nil, allowed: "an http:// or https:// URL")
      }
      let words = token?.reveal.split(whereSeparator: \.isWhitespace) ?? []
      guard words.count == 1, let token = words.first,
        token.utf8.allSatisfy({ (0x21...0x7e).contains($0) })
      else {
        throw UsageError(
          variable: "CORTEX_TOKEN", value: nil,
          allowed: "your token, without `Bearer`; or a file with it, in --cortex-token-file")
      }
      var folders = server.path.split(separator: "/").map(String.init)
      if folders.last != "v1" { folders.append("v1") }
      var request = HTTPUpstreamRequest(method, "/\(folders.joined(separator: "/"))/keys\(path)")
      request.headers = ["authorization": "Bearer \(token)", "user-agent": "cortex-api"]
      if let body {
        request.headers.add(name: "content-type", value: "application/json")
        request.body = .bytes([ByteBuffer(bytes: body)])
      }
      let (status, bytes) = try await Self.exchange(request, with: origin)
      let root = try? JSONDocument(parsing: bytes).root
      if status == 200, let root { return root }
      let reason = root?.member("error")?.member("message")?.string ?? "Is it the gateway?"
      throw FatalError("\(origin) responded with status \(status): \(reason)")
    }

    private static func exchange(_ request: HTTPUpstreamRequest, with origin: HTTPOrigin)
      async throws -> (status: Int, body: [UInt8])
    {
      var settings = HTTPUpstreamConfiguration(origin: origin)
      if origin.usesTLS {
        let proxies = try ProxyRules(environment: { ProcessEnvironment.current[$0] })
        settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
      }
      let upstream = try HTTPUpstream(
        configuration: settings, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
      defer { upstream.shutDown() }
      do {
        return try await withDeadline(.now + timeout) {
          let response = try await upstream.send(request)
          defer { response.close() }
          return (response.status, Array(buffer: try await response.collect(upTo: 1 << 20)))
        }
      } catch is DeadlineExceededError {
        throw FatalError("\(origin) did not respond in time")
      } catch {
        throw FatalError("\(error)")
      }
    }
  }
}
