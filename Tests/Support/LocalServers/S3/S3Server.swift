import Synchronization

/// A real S3 server on 127.0.0.1 with empty storage, started by
/// `Tests/Support/python/s3_server.py`.
package final class S3Server: Sendable {
  /// The implementations that tests run against.
  package enum Kind: String, Sendable, CaseIterable {
    case minio
    case seaweedfs
    case garage

    /// Garage accepts only credentials of its own form.
    package var credentials: (id: String, secret: String) {
      guard self == .garage else { return (accessKeyID, secretAccessKey) }
      return ("GK" + String(repeating: "0", count: 24), String(repeating: "0", count: 64))
    }
  }

  package static let accessKeyID = "AKIDTEST"
  package static let secretAccessKey = "test/secret+key"

  package let kind: Kind
  package let port: Int
  private let processes: LocalProcesses
  private let buckets = Mutex(0)

  package var endpoint: String { "http://127.0.0.1:\(port)" }

  fileprivate init(_ processes: LocalProcesses, kind: Kind, port: Int) {
    self.kind = kind
    self.processes = processes
    self.port = port
  }

  /// Runs a Python script in which `s3` and `sts` are boto3 clients of this server.
  ///
  /// - Parameter arguments: `sys.argv[1:]` of the script.
  /// - Returns: The lines that the script printed.
  @discardableResult
  package func boto3(_ script: String, _ arguments: String...) async throws -> [String] {
    let preamble = """
      import boto3, sys, json
      from botocore.config import Config
      s3, sts = (boto3.client(name, endpoint_url="\(endpoint)", region_name="us-east-1",
        config=Config(s3={"addressing_style": "path"}, retries={"max_attempts": 0}))
        for name in ("s3", "sts"))

      """
    return try await run(
      LocalProcess.Command(
        name: "boto3", executable: Repository.python,
        arguments: ["-c", preamble + script] + arguments,
        environment: [
          "AWS_ACCESS_KEY_ID": kind.credentials.id,
          "AWS_SECRET_ACCESS_KEY": kind.credentials.secret,
          "PYTHONDONTWRITEBYTECODE": "1", "PYTHONUTF8": "1",
        ], installHint: Repository.installHint))
  }

  /// Creates an empty bucket and returns its name.
  package func newBucket() async throws -> String {
    let number = buckets.withLock { count in
      count += 1
      return count
    }
    let name = "bucket-\(number)"
    _ = try await run(
      LocalProcess.Command(
        name: "curl", executable: "curl",
        arguments: [
          "-sSf", "--noproxy", "*", "--max-time", "120", "-X", "PUT", "--data-binary", "",
          "--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
          "-u", "\(kind.credentials.id):\(kind.credentials.secret)", "\(endpoint)/\(name)",
        ], installHint: Repository.installHint))
    return name
  }

  private func run(_ command: LocalProcess.Command) async throws -> [String] {
    let process = try await processes.start(command)
    let status = try await process.waitForExit()
    guard status == .exited(0) else { throw process.ended(status, process.output) }
    return process.output
  }
}

extension LocalProcesses {
  /// Starts an S3 server, and returns once it stores objects.
  package func startS3Server(_ kind: S3Server.Kind = .minio) async throws -> S3Server {
    let port = try FreePort.next()
    let process = try await start(
      LocalProcess.Command(
        name: kind.rawValue, executable: Repository.python,
        arguments: [Repository.pythonScript("s3_server.py"), kind.rawValue, String(port)],
        environment: ["PYTHONDONTWRITEBYTECODE": "1", "TMPDIR": try newDirectory(kind.rawValue)],
        installHint: Repository.installHint))
    // The script has its own deadline.
    try await process.line(containing: "accepts requests")
    return S3Server(self, kind: kind, port: port)
  }
}
