public import MartletModel

// Membership changes use joint consensus, one change at a time (thesis §4.3). The leader appends
// the joint configuration and, once that is committed, the final one. All state is in the log, so
// the next leader can finish an interrupted change.
extension Raft {
    /// Begins a change to these voters and learners.
    ///
    /// Changing voters takes two entries; changing only learners takes one. A leader that is being
    /// removed as a voter keeps leading, without counting itself in the new configuration, and
    /// steps down when the change is committed.
    public mutating func changeMembers(
        voters: [ReplicaID],
        learners: [ReplicaID]
    ) -> ChangeOutcome {
        guard let leadership else { return .notLeader(leader) }
        guard Self.isGroup(voters: voters, learners: learners) else { return .notAGroup }
        // Until an entry of this term is committed, an earlier leader's uncommitted change could
        // reappear (Ongaro's report on single-server changes, raft-dev, July 2015).
        guard commitIndex >= leadership.firstIndexOfTerm else { return .tooEarly }
        guard isSettled, successor == nil else { return .changeUnderWay }
        let next = configuration.step(towards: voters, learners: learners)
        guard next != configuration else { return .unchanged }
        return .begun(appendConfiguration(next))
    }

    private static func isGroup(voters: [ReplicaID], learners: [ReplicaID]) -> Bool {
        let all = (voters + learners).sorted()
        return !voters.isEmpty && zip(all, all.dropFirst()).allSatisfy { $0 != $1 }
    }

    /// Whether the configuration is committed and not joint: no change is under way.
    public var isSettled: Bool {
        configurations.latest.index <= commitIndex && !configuration.isJoint
    }

    /// The index of the entry or snapshot that set the current configuration.
    public var configurationIndex: LogIndex { configurations.latest.index }

    /// Returns the configuration in effect at `index`, which a snapshot at that index must record.
    public func configuration(at index: LogIndex) -> GroupConfiguration {
        configurations.configuration(at: index)
    }

    public var committedConfiguration: GroupConfiguration { configuration(at: commitIndex) }

    /// Returns this replica's durable index or, on a leader, a follower's match index; otherwise
    /// nil.
    public func heldIndex(of replica: ReplicaID) -> LogIndex? {
        guard replica != self.replica else { return log.durableIndex }
        return leadership?.followers.first { $0.replica == replica }?.matchIndex
    }

    /// Whether a recently active follower has 90% of the log, etcd's condition for promotion.
    ///
    /// The result is false unless this replica leads. It is also false during the follower's
    /// repair, because as a voter it could be needed to commit its own repair point.
    public func isCaughtUp(_ replica: ReplicaID) -> Bool {
        leadership?.isCaughtUp(replica, lastIndex: log.lastIndex) ?? false
    }

    private mutating func appendConfiguration(_ configuration: GroupConfiguration) -> LogIndex {
        let index = appendOwn(.configuration, payload: configuration.encoded)
        adopt(configurationsOf: log.entries(from: index, through: index)[...])
        return index
    }

    /// Leaves a committed joint configuration, or steps down if this leader's removal is committed.
    mutating func concludeChange() {
        guard leadership != nil, configurations.latest.index <= commitIndex else { return }
        if configuration.isJoint {
            _ = appendConfiguration(configuration.settled)
        } else if !isVoter {
            resign()
        }
    }

    /// Steps down, asking the most up-to-date voter to campaign without waiting for a timeout.
    private mutating func resign() {
        if let successor = likelySuccessor {
            outbox.send(.timeoutNow, to: successor, in: state.term)
        }
        becomeFollower(of: nil)
    }
}

// The active configuration.
extension Raft {
    /// Activates the last configuration among newly appended entries (thesis §4.1).
    mutating func adopt(configurationsOf entries: ArraySlice<Entry>) {
        let before = configurations.latest.index
        for entry in entries where entry.kind == .configuration { configurations.append(entry) }
        if configurations.latest.index != before { useLatestConfiguration() }
    }

    /// Restores the earlier configuration after the log was truncated from `index`.
    mutating func rollBackConfigurations(from index: LogIndex) {
        guard configurations.latest.index >= index else { return }
        configurations.truncate(from: index)
        useLatestConfiguration()
    }

    mutating func useLatestConfiguration() {
        configuration = configurations.latest.configuration
        quorum = JointQuorum(configuration)
        if leadership != nil {
            leadership?.follow(configuration, nextIndex: log.lastIndex.next, settings)
        } else if campaign == nil, !isOnlyVoter, timer.isShortened {
            // Drop a shortened timeout, such as that of a former sole voter.
            timer.reset(isOnlyVoter: isOnlyVoter)
        }
    }
}
