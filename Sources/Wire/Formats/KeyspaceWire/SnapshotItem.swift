public import MartletModel

/// One part of a keyspace's snapshot, whether Martlet or etcd saved it.
///
/// A snapshot is its header, then its leases, users and roles, then its versions in revision order.
public enum SnapshotItem: Sendable, Equatable {
    case header(ImportBegin)
    case lease(ImportedLease)
    case access(AccessRecord)
    case version(ImportedVersion)
}

extension ImportChunk {
    public var itemCount: Int { leases.count + access.count + versions.count }

    /// Appends any item but a header, which belongs in no chunk.
    public mutating func append(_ item: SnapshotItem) {
        switch item {
        case .header: preconditionFailure("a header begins an import")
        case .lease(let lease): leases.append(lease)
        case .access(let record): access.append(record)
        case .version(let version): versions.append(version)
        }
    }
}
