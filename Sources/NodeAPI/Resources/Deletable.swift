/// Something whose deletion discards data or access; a nil tenant is the caller's own.
public enum Deletable: Sendable, Equatable {
    case node(String)
    case backup(String)
    case tenant(String)
    case keyspace(String, tenant: String?)
    case topic(String, tenant: String?)
    case user(String, tenant: String?)
    case cachePrefix(String, tenant: String?)
}
