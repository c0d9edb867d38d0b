internal import Controller
public import Model
internal import PeerWire
internal import RaftCore

// This node's disk, as others know it (`NodeVoice`).
extension Shard {
    /// What this node says its disk is, and how far it is durable.
    public var life: NodeLife { voice.life }

    /// The furthest that this node has heard of another's disk.
    public func heardLife(of node: NodeID) -> NodeLife? { voice.heard(of: node)?.life }

    /// Whether the others have confirmed this node's disk; until then it neither votes nor
    /// acknowledges.
    public var isProven: Bool { voice.isProven }

    func greeting(for node: NodeID) -> PeerItem {
        .greeting(
            PeerGreeting(
                boots: boots,
                start: voice.start,
                life: voice.life,
                heard: voice.heard(of: node)
            )
        )
    }

    func accept(_ greeting: PeerGreeting, from node: NodeID) {
        acceptGreeting(from: node, boots: greeting.boots)
        let isNew = voice.learn(greeting.life, of: node, start: greeting.start)
        // Who starts waits for the answer.
        if isNew { send(self.greeting(for: node), to: node) }
        guard let heard = greeting.heard else { return }
        guard !voice.accept(believed(heard), from: node) else { return passTickForVoice() }
        refuseDisk(heard.life, known: node)
    }

    private func believed(_ heard: HeardLife) -> HeardLife {
        #if MARTLET_MUTANTS
        let isOwn = heard.life.incarnation == life.incarnation
        if settings.mutant == .diskNotRecognised
            || isOwn && settings.mutant == .olderCopyNotRecognised
        {
            return HeardLife(start: heard.start, life: .unknown)
        }
        #endif
        return heard
    }

    /// The others know of promises that this disk has forgotten: it makes no more.
    private func refuseDisk(_ heard: NodeLife, known node: NodeID) {
        let what =
            heard.incarnation == life.incarnation
            ? "was rolled back or truncated: its journal ends at batch \(life.batch), but "
                + "node \(node) has seen batch \(heard.batch)"
            : "was wiped or replaced: node \(node) knows this node with a different one"
        isStopped = true
        effects.facts.append(
            .diskRefused(
                "the data directory \(what). The node has lost votes and acknowledged writes, so it "
                    + "cannot rejoin. Replace it with a new member: martlet cluster replace "
                    + "NAME HOST:PORT, then martlet start --join with an empty --data-dir"
            )
        )
    }

    func passTickForVoice() {
        guard !voice.isProven, !isStopped else { return }
        voice.passTick(
            tick,
            voters: votersToAsk,
            own: node,
            patience: settings.raft.electionTicks
        )
        guard voice.isProven else { return }
        for place in groups.indices { touch(place) }
    }

    /// Who may have counted on this node.
    private var votersToAsk: [NodeID] {
        #if MARTLET_MUTANTS
        if settings.mutant == .speaksBeforeItIsKnown { return [node] }
        #endif
        guard let configuration = groups.first?.raft.configuration, !configuration.voters.isEmpty
        else { return peers }
        return configuration.voters.map { NodeID($0.number) }
    }

    /// What the cluster's metadata says of all disks.
    func learnRegisteredLives() {
        for record in metadata?.nodes ?? [] where record.id != node {
            voice.register(record.life, of: record.id)
        }
    }

    /// What the control group's log says of them behind that: committed or not, somebody has heard it.
    ///
    /// Nobody leads when all have just started, and who comes up on an older copy is asked for by then.
    func learnLoggedLives(_ recovered: [RecoveredReplica]) {
        let log = recovered.first { $0.id == .control }?.restored.entries ?? []
        for entry in log where entry.kind == .command {
            guard let header = try? CommandHeader(decoding: entry.payload),
                header.kind == .registerNode,
                case .nodeRegistered(let record)? = try? ControlRecordCodec.decode(
                    header.kind,
                    CommandHeader.body(of: entry.payload)
                ), record.id != node
            else { continue }
            voice.register(record.life, of: record.id)
        }
    }

    /// Says in the control group's log how far the disk of a node was that has fallen silent.
    ///
    /// It may come back as an older copy when all who heard of its promises have restarted, and
    /// remember none.
    func registerSilentLives() {
        guard tick.number % UInt64(Limits.ticksBetweenMemberChecks) == 0,
            let place = place(of: .control), groups[place].isLeader, let image = metadata
        else { return }
        for peer in peers where liveness.isSilent(peer) {
            guard !image.isFounded || image.member(peer) != nil, var record = image.node(peer),
                let heard = heardLife(of: peer), heard.incarnation == record.life.incarnation,
                heard.batch > record.life.batch
            else { continue }
            record.life = heard
            propose(.nodeRegistered(record))
        }
    }
}
