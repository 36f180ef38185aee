import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit
import ServiceLifecycle
import TLS
import UnixSignals

/// A baseline for admission cost: the webhook's HTTP stack with a constant response to every POST.
///
/// Usage: `admission-constant PORT CERTIFICATE_DIRECTORY`
@main
struct AdmissionConstant {
  static func main() async throws {
    let arguments = CommandLine.arguments
    guard arguments.count == 3, let port = Int(arguments[1]) else {
      print("usage: admission-constant PORT CERTIFICATE_DIRECTORY")
      return
    }
    var logger = Logger(label: "constant")
    logger.logLevel = .warning
    let certificates = try ServingCertificates(
      directory: arguments[2], metrics: PrometheusRegistry(), logger: logger)
    let socket = try ListenSocket(.tcp(host: "127.0.0.1", port: port), option: nil)
    let descriptor = try socket.takeDescriptor()
    let body = ByteBuffer(
      string: #"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","#
        + #""response":{"uid":"00000000-0000-0000-0000-000000000000","allowed":true}}"#)
    let server = HTTPServer(
      descriptor: descriptor, tls: try certificates.handlerFactory(server: "constant"),
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger,
      respond: { exchange in
        while try await exchange.nextBodyChunk() != nil {}
        var head = HTTPServerResponseHead(.ok)
        head.add("content-type", "application/json")
        try await exchange.respond(head, body)
      })
    try await ServiceGroup(
      services: [server], gracefulShutdownSignals: [.sigterm], logger: logger
    ).run()
  }
}
