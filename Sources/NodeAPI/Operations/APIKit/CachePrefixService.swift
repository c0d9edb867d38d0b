public import MartletResources

/// The cache's prefixes, as `apply` and `export` manage them.
///
/// The caller must be an admin of `tenant`, or of the cluster.
public protocol CachePrefixService: Sendable {
    func prefixes(of tenant: String, for caller: Caller) async throws -> [CachePrefixResource]

    /// Throws what `change` would, except about a keyspace that does not exist; the tenant need not either.
    ///
    /// With `ignoresLimits` it skips the tenant's quotas and regions, which an earlier step may change.
    func check(
        _ wanted: CachePrefixResource,
        of tenant: String,
        for caller: Caller,
        ignoresLimits: Bool
    ) async throws

    /// What giving the prefix these settings, or for nil removing it, risks for the keys that exist now.
    func risks(
        ofChanging prefix: String,
        to wanted: CachePrefixResource?,
        of tenant: String,
        for caller: Caller
    ) async throws -> [LossPlan.Risk]

    /// Gives the prefix these settings, or for nil gives its keys to the enclosing prefix.
    ///
    /// It throws if that now has a risk that is not among the accepted ones.
    func change(
        _ prefix: String,
        to wanted: CachePrefixResource?,
        of tenant: String,
        for caller: Caller,
        accepting risks: [String]
    ) async throws

    /// Throws what removing the prefix would.
    func checkRemoval(_ prefix: String, of tenant: String, for caller: Caller) async throws
}
