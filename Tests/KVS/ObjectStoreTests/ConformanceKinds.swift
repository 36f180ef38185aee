/// The backends that need no server. `ObjectStoreIntegrationTests` has the others.
let conformanceKinds: [StoreKind] = [.memory, .file]
