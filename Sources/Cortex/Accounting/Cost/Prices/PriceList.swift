import Core
import Providers

/// The prices that apply at one time: the operator's file on top of the model catalog.
struct PriceList: Sendable {
  var table: PriceTable?
  /// Nil without one, or until it has been loaded.
  var catalog: ModelCatalog?
  var isCatalogPending = false
  /// Unix seconds.
  var time = Int64(SystemTime().unixSeconds)

  var currency: String { table?.currency ?? ModelCatalog.currency }

  /// Returns nil if the model has no price at the provider.
  ///
  /// - Parameter model: The client's name for it.
  func prices(of model: String?, at provider: Provider) -> ModelPrices? {
    let listed = catalog?.prices(for: provider.catalogNames(of: model), at: time)
    let names = [provider.upstreamName(of: model), model].compactMap { $0 }
    let prices = table?.entry(for: names, at: provider.name)?.prices.overriding(listed) ?? listed
    return prices?.isComplete == true ? prices : nil
  }
}
