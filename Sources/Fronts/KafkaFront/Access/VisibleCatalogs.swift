internal import MartletController
internal import MartletModel
internal import MartletStreams

/// The topics that each caller's subscription patterns may match, cached because every heartbeat needs them.
final class VisibleCatalogs {
    private struct Caller: Hashable {
        let identity: Identity
        let host: String
        let proof: LoginProof?
    }

    private static let systemTopics: Set<ByteSlice> = [
        ByteSlice(SystemTopic.audit), ByteSlice(SystemTopic.usage),
    ]

    private var hiddenByCaller: [Caller: (version: UInt64, names: Set<ByteSlice>)] = [:]

    /// Hides the system topics and those that the caller may not describe.
    ///
    /// The version also changes with the ACLs, so that patterns are matched again.
    func restrict(_ complete: TopicCatalog, to scope: CallerScope) -> TopicCatalog {
        var catalog = complete
        catalog.version &+= scope.tenancyVersion << 40
        if scope.tenant.isDefault { catalog.hidden = Self.systemTopics }
        guard !scope.permissions.isUnrestricted else { return catalog }
        let caller = Caller(identity: scope.identity, host: scope.host, proof: scope.identity.proof)
        if hiddenByCaller[caller]?.version != catalog.version {
            if hiddenByCaller.count >= Limits.visibleCatalogsMax { hiddenByCaller = [:] }
            let denied = catalog.topicNames.filter {
                !scope.permissions.allows(.describe, .topic($0))
            }
            hiddenByCaller[caller] = (catalog.version, catalog.hidden.union(denied))
        }
        catalog.hidden = hiddenByCaller[caller]?.names ?? catalog.hidden
        return catalog
    }
}
