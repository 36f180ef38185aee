import ArgumentParser
import PodContract
import ServiceKit

@testable import HookTestSupport
@testable import HookWebhook
@testable import PodInjection
@testable import StoreAccess

/// All options of `exactly-one-pod-hook webhook`.
struct LockWebhookCommand: ParsableArguments {
  @OptionGroup var webhook: WebhookOptions
  @OptionGroup var store: StoreOptions

  var template: SidecarTemplate {
    webhook.injection.template(for: .exactlyOne(variant: nil), access: store.sidecarAccess)
  }
}

/// All options of `at-least-semaphore-pod-hook webhook`.
struct PermitWebhookCommand: ParsableArguments {
  @OptionGroup var webhook: WebhookOptions
  @OptionGroup var permit: PermitOptions

  var template: SidecarTemplate {
    webhook.injection.template(
      for: .atLeastSemaphore(variant: nil), access: permit.queue.sidecarAccess)
  }
}
