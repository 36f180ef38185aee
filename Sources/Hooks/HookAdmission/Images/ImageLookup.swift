import Core
package import PodInjection
import Synchronization

/// Finds out what an image runs, for containers that have no `command`.
package protocol ImageLookup: Sendable {
  /// Reads an image's configuration from its registry.
  ///
  /// - Parameters:
  ///   - image: The container's `image`.
  ///   - architecture: The one that the Pod selects. Nil requires a command that amd64 and arm64 share.
  ///   - pullSecrets: The names in the Pod's `imagePullSecrets`.
  ///   - namespace: The Pod's namespace.
  ///   - timeout: The time limit for the whole look-up.
  func command(
    ofImage image: String, architecture: String?, pullSecrets: [String], namespace: String,
    timeout: Duration
  ) async throws(ImageLookupError) -> ImageCommand

  /// The names in a ServiceAccount's `imagePullSecrets`; empty if it cannot be read.
  func pullSecrets(ofAccount name: String, in namespace: String, timeout: Duration) async
    -> [String]

  /// Returns a look-up that changes nothing in the cluster, as a dry run requires.
  func withoutSideEffects() -> any ImageLookup
}

extension ImageLookup {
  package func withoutSideEffects() -> any ImageLookup { self }

  /// Looks up several images concurrently, and returns each one's result.
  ///
  /// - Parameter deadline: When all look-ups must have ended, on `time`.
  func commands(
    ofImages images: Set<String>, architecture: String?, pullSecrets: [String], namespace: String,
    time: any TimeSource, deadline: Duration
  ) async -> PodPlanner.ImageResults {
    let results = Mutex<PodPlanner.ImageResults>([:])
    await concurrentForEach(Array(images)) { image in
      let result: Result<ImageCommand, ImageLookupError>
      do throws(ImageLookupError) {
        result = .success(
          try await command(
            ofImage: image, architecture: architecture, pullSecrets: pullSecrets,
            namespace: namespace,
            timeout: max(deadline - time.now, .zero)))
      } catch {
        result = .failure(error)
      }
      results.withLock { $0[image] = result }
    }
    return results.withLock { $0 }
  }
}
