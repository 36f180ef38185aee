import CloudCredentials
import Core
import FoundationEssentials
import HTTPClient
import JSON
import LocalServers
import Logging
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ImageRegistry

/// Which hosts count as a cloud's, and how long passwords are used. `private_images.py` has whole
/// lookups with each kind of identity.
@Suite struct CloudIdentityTests {
  private static let account = "123456789012"

  private func registry(_ address: String) throws -> CloudRegistry? {
    CloudRegistry(try #require(RegistrySettings.origin(address)))
  }

  private func makeIdentity(_ environment: [String: String], _ time: ManualTime) -> CloudIdentity {
    CloudIdentity(
      environment: environment, settings: RegistrySettings(),
      eventLoop: MultiThreadedEventLoopGroup.singleton.next(), time: time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
  }

  @Test(arguments: [
    ("dkr.ecr.eu-west-1.amazonaws.com", "eu-west-1", "api.ecr.eu-west-1.amazonaws.com"),
    ("dkr.ecr.cn-north-1.amazonaws.com.cn", "cn-north-1", "api.ecr.cn-north-1.amazonaws.com.cn"),
    (
      "dkr.ecr-fips.us-gov-west-1.amazonaws.com", "us-gov-west-1",
      "ecr-fips.us-gov-west-1.amazonaws.com"
    ),
    ("dkr-ecr.us-east-2.on.aws", "us-east-2", "ecr.us-east-2.api.aws"),
  ])
  func anECRHostSelectsItsRegionsAPI(suffix: String, region: String, api: String) throws {
    #expect(try registry("\(Self.account).\(suffix)") == .amazon(region: region, apiHost: api))
  }

  @Test(arguments: [
    "gcr.io", "EU.gcr.io:443", "us-docker.pkg.dev", "europe-west4-docker.pkg.dev",
    "docker.me-central2.rep.pkg.dev",
  ])
  func googlesHostsAreRecognized(address: String) throws {
    #expect(try registry(address) == .google)
  }

  @Test(arguments: ["team.azurecr.io", "team-a1b2.azurecr.cn", "team.westus.geo.azurecr.io"])
  func azuresHostsMustBeListed(host: String) throws {
    #expect(try registry(host) == .azure(host: host))
    #expect(try registry(host)?.needsListing == true)
  }

  @Test(arguments: [
    "gcr.io.example.com", "notgcr.io", "gcr-io", "gcr.io.", "gcr.io:5000", "http://gcr.io",
    "us-docker.pkg.dev.example.com", "us-docker-pkg.dev", "us-npm.pkg.dev", "azurecr.io",
    "teamazurecr.io", "team.azurecr.io.example.com", "team.azurecr.com", "public.ecr.aws",
    "\(account).dkr.ecr.eu-west-1.amazonaws.com.example.com",
    "\(account).dkr.ecr.eu-west-1.example.com", "\(account).dkr.ecr.eu-west-1.amazonaws.com.cn",
    "\(account).dkr.ecr.s3.amazonaws.com", "\(account).dkr.ecr.s3-us-west-2.amazonaws.com",
    "\(account).dkr.ecr.eu-west-1.elb.amazonaws.com", "\(account).dkr.ecr.eu-west-1.on.aws",
    "a.\(account).dkr.ecr.eu-west-1.amazonaws.com",
  ])
  func similarHostsAreNotRecognized(address: String) throws {
    #expect(try registry(address) == nil)
  }

  @Test func aPasswordIsReusedUntilItExpiresAndALaterFailureIsAnOutage() async throws {
    let token = Observed<String?>(nil)
    try await ScriptedServer.responding { _ in
      token.current.map { .init(body: #"{"access_token": "\#($0)", "expires_in": 1000}"#) }
        ?? .init(status: 403)
    } _: { metadata in
      let time = ManualTime()
      let identity = makeIdentity(["GCE_METADATA_HOST": metadata.address], time)
      func outcome(after seconds: Int, issuing next: String?) async -> String {
        token.update { $0 = next }
        time.advance(by: .seconds(seconds))
        do throws(RegistryError) {
          let encoded = try await identity.authorization(for: .google).dropFirst("Basic ".count)
          return String(decoding: Data(base64Encoded: String(encoded)) ?? Data(), as: UTF8.self)
        } catch {
          #expect(!error.description.contains(metadata.address))
          return error.kind.rawValue
        }
      }
      #expect(await outcome(after: 0, issuing: nil) == "denied")
      #expect(await outcome(after: 1, issuing: "first") == "denied")
      #expect(await outcome(after: 10, issuing: "first") == "oauth2accesstoken:first")
      #expect(await outcome(after: 600, issuing: "second") == "oauth2accesstoken:first")
      #expect(await outcome(after: 400, issuing: "second") == "oauth2accesstoken:second")
      #expect(await outcome(after: 1000, issuing: nil) == "unavailable")
      #expect(metadata.requests.count == 4)
    }
  }

  @Test(
    arguments: [(Double.infinity, 3600), (.nan, 0), (-1e300, 0), (90.5, 90)] as [(Double, Int64)])
  func aLifetimeIsAtMostAnHour(stated: Double, used: Int64) {
    #expect(AccessToken("", lifetime: stated, now: 0).expires == used)
  }

  @Test func awsCredentialsStayInTheirPartition() async throws {
    try await ScriptedServer.responding { _ in
      .init(body: #"{"authorizationData": [{"authorizationToken": "QVdTOnNlY3JldA=="}]}"#)
    } _: { api in
      let environment = [
        "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_REGION": "eu-west-1",
        "AWS_ENDPOINT_URL_ECR": "http://\(api.address)",
      ]
      let identity = makeIdentity(environment, ManualTime())
      await #expect(throws: RegistryError.self) {
        try await identity.authorization(for: .amazon(region: "cn-north-1", apiHost: "unused"))
      }
      #expect(api.requests.isEmpty)
      let value = try await identity.authorization(
        for: .amazon(region: "us-east-1", apiHost: "unused"))
      #expect(value == "Basic QVdTOnNlY3JldA==")
    }
  }
}
