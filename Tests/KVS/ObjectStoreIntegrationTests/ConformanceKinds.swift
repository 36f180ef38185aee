/// The S3 servers. `ObjectStoreTests` has the other backends.
let conformanceKinds: [StoreKind] = [.minio, .seaweedfs, .garage]
