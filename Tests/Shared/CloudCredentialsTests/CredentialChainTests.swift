import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import CloudCredentials

@Suite("AWS: credential chain")
struct CredentialChainTests {
  private func fetch(_ variables: [String: String]) async throws -> AWSCredentials? {
    // Do not contact the real instance metadata service.
    var variables = variables
    variables["AWS_METADATA_SERVICE_TIMEOUT"] = "60"
    if variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] == nil {
      variables["AWS_EC2_METADATA_DISABLED"] = "true"
    }
    return try await CredentialChain(
      AWSEnvironment(variables), sessionName: "test",
      httpClient: CredentialHTTPClient(eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
    ).fetch()
  }

  private static let json = """
    {"Code": "Success", "AccessKeyId": "ID", "SecretAccessKey": "SECRET", "Token": "TOKEN",
    "Expiration": "2030-01-01T00:00:00Z"}
    """
  private static let fetched = AWSCredentials(
    accessKeyID: "ID", secretAccessKey: "SECRET", sessionToken: "TOKEN", expires: 1_893_456_000)

  @Test("Environment variables take precedence and include the session token")
  func environment() async throws {
    var variables = ["AWS_ACCESS_KEY_ID": "A", "AWS_SECRET_ACCESS_KEY": "B"]
    var expected = AWSCredentials(accessKeyID: "A", secretAccessKey: "B")
    variables["AWS_PROFILE"] = "none"
    #expect(try await fetch(variables) == expected)
    variables["AWS_SESSION_TOKEN"] = "C"
    expected.sessionToken = "C"
    #expect(try await fetch(variables) == expected)
    variables["AWS_SECRET_ACCESS_KEY"] = ""
    await #expect(throws: CredentialError.self) { _ = try await fetch(variables) }
    await #expect(throws: CredentialError.self) { _ = try await fetch([:]) }
    #expect("\(expected) \(String(reflecting: expected))" == "(redacted) (redacted)")
  }

  @Test("Profiles are read from the shared files")
  func profiles() async throws {
    try await withTemporaryDirectory { directory in
      let (config, credentials) = ("\(directory)/config", "\(directory)/credentials")
      try writeFile(
        """
        # a comment
        [default]
        region = eu-central-1
        aws_access_key_id = from-config
        s3 =
          max_concurrent_requests = 20
        [profile other]
        aws_access_key_id=OTHER ; a comment
        aws_secret_access_key=with#hash=
        [profile sso]
        sso_session = x
        [ignored]
        aws_access_key_id = no
        """, to: config)
      try writeFile(
        "[default]\naws_access_key_id = D\naws_secret_access_key = E\naws_session_token=F\n",
        to: credentials)
      var variables = ["AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": credentials]
      #expect(
        try await fetch(variables)
          == AWSCredentials(accessKeyID: "D", secretAccessKey: "E", sessionToken: "F"))
      #expect(try AWSProfile(AWSEnvironment(variables)).settings?["region"] == "eu-central-1")
      variables["AWS_PROFILE"] = "other"
      #expect(
        try await fetch(variables)
          == AWSCredentials(accessKeyID: "OTHER", secretAccessKey: "with#hash="))
      for wrong in ["sso", "ignored", "nobody"] {
        variables["AWS_PROFILE"] = wrong
        await #expect(throws: CredentialError.self) { _ = try await fetch(variables) }
      }
    }
  }

  @Test("The current web identity token is sent to STS")
  func webIdentity() async throws {
    let document = """
      <AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
      <AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>ID</AccessKeyId>
      <SecretAccessKey>SECRET</SecretAccessKey><SessionToken>TOKEN</SessionToken>
      <Expiration>2030-01-01T00:00:00Z</Expiration></Credentials>
      </AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
      """
    try await withTemporaryDirectory { directory in
      try await ScriptedServer.responding { request in
        // The same checks that STS makes.
        guard request.method == .POST, request.target == "/",
          request.header("content-type") == "application/x-www-form-urlencoded",
          request.text.contains("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&"),
          request.text.contains("RoleArn=arn%3Aaws%3Aiam%3A%3A123456789012%3Arole%2Fr&"),
          request.text.hasSuffix("WebIdentityToken=new.token%2B%3D")
        else {
          let error = "<Error><Code>InvalidIdentityToken</Code></Error>"
          return .init(status: 403, body: "<ErrorResponse>\(error)</ErrorResponse>")
        }
        return .init(body: document)
      } _: { server in
        let variables = [
          "AWS_WEB_IDENTITY_TOKEN_FILE": "\(directory)/token",
          "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/r",
          "AWS_ENDPOINT_URL_STS": server.endpoint,
        ]
        await #expect(throws: CredentialError.self) { _ = try await fetch(variables) }
        try writeFile("old\n", to: "\(directory)/token")
        do {
          _ = try await fetch(variables)
          Issue.record("a wrong token was taken")
        } catch let error as CredentialError {
          #expect(error.description.contains("InvalidIdentityToken"))
          #expect(!error.description.contains("old"))
        }
        try writeFile("new.token+=\n", to: "\(directory)/token")
        let credentials = try await fetch(variables)
        #expect(credentials == Self.fetched)
      }
    }
  }

  @Test("The container token is sent only to trusted hosts")
  func container() async throws {
    try await withTemporaryDirectory { directory in
      try writeFile("pod-token\n", to: "\(directory)/token")
      try await ScriptedServer.responding { request in
        request.header("authorization") == "pod-token"
          && request.target == "/v1/credentials?x=y"
          ? .init(body: Self.json) : .init(status: 401, body: "{}")
      } _: { server in
        var variables = [
          "AWS_CONTAINER_CREDENTIALS_FULL_URI": "\(server.endpoint)/v1/credentials?x=y",
          "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "\(directory)/token",
          "AWS_CONTAINER_AUTHORIZATION_TOKEN": "other",
        ]
        let credentials = try await fetch(variables)
        #expect(credentials == Self.fetched)
        variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = nil
        await #expect(throws: CredentialError.self) { _ = try await fetch(variables) }
        variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "pod-token\r\nX: y"
        await #expect(throws: CredentialError.self) { _ = try await fetch(variables) }
        variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "pod-token"
        let asked = server.requests.count
        for host in ["10.0.0.1", "example.com", "127.0.0.1.example.com", "169.254.170.22"] {
          variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://\(host)/"
          do {
            _ = try await fetch(variables)
            Issue.record("\(host) was asked")
          } catch let error as CredentialError {
            #expect(error.description.contains("host \(host)"))
          }
        }
        #expect(server.requests.count == asked)
      }
    }
  }

  @Test("Instance metadata is requested with IMDSv2")
  func instance() async throws {
    try await ScriptedServer.responding { request in
      let role = "/latest/meta-data/iam/security-credentials/"
      if request.method == .PUT, request.target == "/latest/api/token" {
        let seconds = request.header("x-aws-ec2-metadata-token-ttl-seconds")
        return seconds.flatMap { Int($0) } == nil ? .init(status: 400) : .init(body: "session")
      }
      guard request.header("x-aws-ec2-metadata-token") == "session" else {
        return .init(status: 401)
      }
      switch request.target {
      case role: return .init(body: "my-role")
      case role + "my-role": return .init(body: Self.json)
      default: return .init(status: 404)
      }
    } _: { server in
      let credentials = try await fetch(["AWS_EC2_METADATA_SERVICE_ENDPOINT": server.endpoint])
      #expect(credentials == Self.fetched)
    }
  }
}
