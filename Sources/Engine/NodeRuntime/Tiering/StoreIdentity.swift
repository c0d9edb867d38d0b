internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// Ties the cluster to one object store, by a random ID that is both an object and a cluster setting.
final class StoreIdentity {
    enum State: Equatable {
        /// The cluster has a namespace, but has uploaded nothing and chosen no store.
        case unused

        /// The namespace was chosen by a release without store IDs; its node markers identify the store.
        case inherited
        case assigned(String)
    }

    private static let unusedValue = InternalSetting.noRemoteStore

    private unowned let context: TieringContext
    private var isProposing = false
    private var proposedNamespace: String?

    /// Whether the last completed check found another store, or an empty one.
    private(set) var isWrongStore = false

    init(_ context: TieringContext) { self.context = context }

    var state: State {
        guard let id = context.setting(InternalSetting.remoteStoreID) else { return .inherited }
        return id == Self.unusedValue ? .unused : .assigned(id)
    }

    /// Gives the cluster its namespace, if it has none.
    func chooseNamespace() {
        guard context.keys == nil, !isProposing else { return }
        let namespace = proposedNamespace ?? randomName()
        proposedNamespace = namespace
        let unused = TopicSetting(name: InternalSetting.remoteStoreID, value: Self.unusedValue)
        let name = ClusterConfigChange.remoteNamespaceSetting
        propose([TopicSetting(name: name, value: namespace), unused])
    }

    /// On the control leader, gives the store an ID if it has none; all nodes must share the store.
    func assign(_ keys: RemoteKeys) {
        if case .assigned = state { return }
        guard !isProposing, context.shard.servingTerm(.control) != nil else { return }
        isProposing = true
        let id = randomName()
        context.put(keys.identity(id), RemoteKeys.markerContent) { [self] result in
            isProposing = false
            if case .failure(let error) = result { return context.report(error) }
            propose([TopicSetting(name: InternalSetting.remoteStoreID, value: id)])
        }
    }

    /// Succeeds if the node's store is the cluster's right now, or the cluster has none yet.
    func verify(_ keys: RemoteKeys, then: @escaping Then<Void>) {
        func conclude(_ isFound: Bool, _ arguments: String) {
            isWrongStore = !isFound
            then(isFound ? .success(()) : .failure(.wrongStore(arguments)))
        }
        switch state {
        case .unused: conclude(true, "")
        case .inherited:
            guard proposedNamespace != keys.namespace else { return conclude(true, "") }
            context.list(
                keys.nodes,
                after: nil,
                marker: nil,
                then: onSuccess(else: then) { conclude(!$0.objects.isEmpty, keys.namespace) }
            )
        case .assigned(let id):
            context.head(
                keys.identity(id),
                then: onSuccess(else: then) { conclude($0 != nil, "\(keys.namespace) \(id)") }
            )
        }
    }

    private func randomName() -> String {
        let random = context.environment.random
        return FileNumber.text(random.next()) + FileNumber.text(random.next())
    }

    private func propose(_ settings: [TopicSetting]) {
        isProposing = true
        context.shard.propose(
            .clusterConfigured(ClusterConfigChange(settings: settings)),
            for: context.host.waiter { [unowned self] _ in isProposing = false }
        )
    }
}
