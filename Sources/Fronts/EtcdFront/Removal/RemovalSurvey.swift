internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Gathers `RemovalEvidence` on the home shard, and answers other members' surveys.
struct RemovalSurvey {
    /// A member has two seconds for each.
    private static let attempts = 2

    private let context: ShardContext

    init(_ context: ShardContext) {
        self.context = context
        guard let inspect = context.settings.storeInspector else { return }
        context.environment.peers.serve(StoreInventoryRequest.self) { request, reply in
            inspect(request, context.shard.metadata ?? MetadataImage(), context.callback(reply))
        }
    }

    private var image: MetadataImage { context.shard.metadata ?? MetadataImage() }
    private var down: [NodeID] { ReconfigurationCheck(context).downMembers }

    /// Calls `completion` once, possibly before this returns.
    func run(
        for id: NodeID,
        withDigests: Bool = false,
        completion: @escaping ([RemovalRisk]) -> Void
    ) {
        findHoldings(of: id, withDigests ? .heldWithDigests : .held) { holdings in
            var evidence = RemovalEvidence(name: image.node(id)?.name ?? id.hex, holdings: holdings)
            if image.hasTieredStore { evidence.expected.append(.tiered) }
            if image.clusterSetting(InternalSetting.backupStoreIDs) != nil {
                evidence.expected.append(.backupStore)
            }
            evidence.isMarkedWithBackups =
                image.clusterSetting(InternalSetting.localBackupsNode) == id.hex
            askMembers(except: id, evidence.questions) { answers in
                evidence.answers = answers
                // The member reads its objects only once it is clear that nobody shares its store.
                if evidence.hasOnlyUnverifiedCopy, !withDigests {
                    return run(for: id, withDigests: true, completion: completion)
                }
                evidence.offlineGroups = image.groupsWithoutMajority(on: id, down: down)
                evidence.damagedGroups = damagedGroups(needing: id)
                completion(evidence.risks)
            }
        }
    }

    private func findHoldings(
        of id: NodeID,
        _ request: StoreInventoryRequest,
        then: @escaping (RemovalEvidence.Holdings) -> Void
    ) {
        guard context.settings.storeInspector != nil, image.hasStarted(id) else {
            return then(.known(StoreInventory()))
        }
        guard !down.contains(id) else { return then(.silent) }
        context.environment.peers.call(request, at: id, attempts: Self.attempts) {
            guard let held = $0 else {
                return then(down.contains(id) ? .silent : .unchecked("it does not answer"))
            }
            then(held.problem.isEmpty ? .known(held) : .unchecked(held.problem))
        }
    }

    /// Members that are leaving too do not count, or two of them could vouch for each other.
    private func askMembers(
        except id: NodeID,
        _ questions: [StoreInventoryRequest],
        then: @escaping ([StoreInventory?]) -> Void
    ) {
        let (down, staying) = (down, image.members.map(\.id).filter { isStaying($0) && $0 != id })
        guard !questions.isEmpty, !staying.isEmpty else { return then([]) }
        var answers: [(node: NodeID, inventory: StoreInventory?)] = []
        func add(_ inventory: StoreInventory?, from node: NodeID) {
            answers.append((node, inventory))
            guard answers.count == questions.count * staying.count else { return }
            then(answers.filter { isStaying($0.node) }.map(\.inventory))
        }
        for node in staying {
            for question in questions {
                guard !down.contains(node) else {
                    add(nil, from: node)
                    continue
                }
                context.environment.peers.call(question, at: node, attempts: Self.attempts) {
                    add($0, from: node)
                }
            }
        }
    }

    private func isStaying(_ id: NodeID) -> Bool {
        image.member(id) != nil && image.hasStarted(id) && !image.isLeaving(id)
    }

    private func damagedGroups(needing id: NodeID) -> [String] {
        let impaired = context.shard.controlPlane.impairments.nodesByGroup
        guard !impaired.isEmpty, image.hasStarted(id) else { return [] }
        let (image, down) = (image, down)
        let placed = Dictionary(image.placedGroups.map { ($0.group, $0.establishedReplicas) }) {
            $1
        }
        return impaired.sorted { $0.key < $1.key }.compactMap { group, damaged in
            // The members' reports outlive a group that was deleted.
            guard group <= .lastReserved || placed[group] != nil || image.keyspace(of: group) != nil
            else { return nil }
            let holders = placed[group] ?? image.votingMembers
            let others = holders.filter { $0 != id && isStaying($0) && !down.contains($0) }
            let isNeeded =
                holders.contains(id) && !others.isEmpty && others.allSatisfy(damaged.contains)
            return isNeeded ? image.name(of: group) : nil
        }
    }
}
