internal import MartletController
internal import MartletModel

/// The part of a `RestoreRecord` that tells whose prefixes it may bring back.
struct UnfinishedRestore: Decodable {
    private struct Request: Decodable {
        let tenant, newName, topic, keyspace, cachePrefix: String?
    }

    let job: String

    /// Whether it has passed its checks, and so may have changed the cluster.
    let hasBegun: Bool
    private let request: Request

    /// Nil if no restore concerns the tenant's prefixes; one that has begun takes precedence.
    init?(of tenant: TenantID, in image: MetadataImage) {
        guard let name = image.tenancy[tenant]?.name else { return nil }
        let all: [Self] = image.clusterSettings
            .filter { $0.name.hasPrefix(InternalSetting.restoreJobPrefix) }
            .compactMap { try? BoundedDecoder().decode(Self.self, from: Array($0.value.utf8)) }
            .filter { $0.concerns(name) }
        guard let found = all.first(where: \.hasBegun) ?? all.first else { return nil }
        self = found
    }

    private func concerns(_ tenant: String) -> Bool {
        if let keyspace = request.keyspace {
            let (owner, local): (String, String) =
                TenantName.split(keyspace) ?? (TenantName.ofDefault, keyspace)
            return owner == tenant && request.newName ?? local == SystemKeyspaceName.cache.rawValue
        }
        let implied: String = request.cachePrefix == nil ? tenant : TenantName.ofDefault
        return request.topic == nil && request.newName ?? request.tenant ?? implied == tenant
    }
}
