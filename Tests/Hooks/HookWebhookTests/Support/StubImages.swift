import Synchronization

@testable import HookAdmission
@testable import PodInjection

/// A registry with fixed images. It records the look-ups. Those of the image `slow` time out, and
/// `deleted` is known from an earlier one.
final class StubImages: ImageLookup {
  struct Call: Equatable {
    let image: String
    let pullSecrets: [String]
    let namespace: String
    let timeout: Duration
    var architecture: String?
  }

  static let digest = "@sha256:" + String(repeating: "a", count: 64)
  private static let deleted = ImageCommand(
    entrypoint: ["/known"], arguments: [], stopSignal: nil, pinnedImage: "deleted" + digest,
    staleReason: "status 404")

  private let images: [String: ImageCommand]
  private let recorded = Mutex<[Call]>([])

  init(
    _ images: [String: (entrypoint: [String], cmd: [String])], stopSignal: String? = nil,
    staleReason: String? = nil
  ) {
    var commands: [String: ImageCommand] = [:]
    for (name, image) in images {
      commands[name] = ImageCommand(
        entrypoint: image.entrypoint, arguments: image.cmd, stopSignal: stopSignal,
        pinnedImage: name + Self.digest, staleReason: staleReason)
    }
    self.images = commands
  }

  var calls: [Call] { recorded.withLock { $0 } }

  /// Each account has one Secret, which is named after it.
  func pullSecrets(ofAccount name: String, in namespace: String, timeout: Duration) -> [String] {
    ["\(name)-pull"]
  }

  func command(
    ofImage image: String, architecture: String?, pullSecrets: [String], namespace: String,
    timeout: Duration
  ) async throws(ImageLookupError) -> ImageCommand {
    let call = Call(
      image: image, pullSecrets: pullSecrets, namespace: namespace, timeout: timeout,
      architecture: architecture)
    recorded.withLock { $0.append(call) }
    guard let command = images[image] else {
      throw ImageLookupError(
        description: "no such image", isTemporary: image == "slow",
        lastKnown: image == "deleted" ? Self.deleted : nil)
    }
    return command
  }
}
