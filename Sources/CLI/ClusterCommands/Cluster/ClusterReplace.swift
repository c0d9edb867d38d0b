import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

extension Cluster {
    /// Each step checks whether it is already done, so an interrupted command can be run again.
    ///
    /// The old member stays until the new one votes, so the cluster never has fewer members than before.
    struct Replace: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "replace",
            abstract: "Replace a member with a new node, and wait until that is done.",
            discussion: """
                Adds a learner at <peer>, waits until it has started and caught up, promotes it, moves \
                the replicas of <member>, and removes <member>, which may be up or down. Run the \
                command again if it was interrupted.
                """
        )

        @Argument(help: "The old member's name, or its ID from 'cluster status'.")
        var member: String

        @Argument(help: "The new node's peer address: HOST:PORT or a URL.")
        var peer: String

        @Option(
            help: ArgumentHelp(
                "How long to wait for the new node to vote (default: 600), and then for the replicas to move (default: no limit).",
                valueName: "duration"
            ),
            transform: UnitArgument.seconds
        )
        var wait: Int?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        private var catchUpSeconds: Int { wait ?? 600 }

        func run() async throws {
            _ = try NewMember(at: peer)
            try await etcd.withClient(.cluster) { client, target in
                let members = try await client.memberList().members
                let newMember = try NewMember(at: peer, among: members)
                let url = newMember.url
                let plan = try Replacement(of: member, at: url, among: members)
                let successor = plan.new.map { "the existing \($0.label)" } ?? "the node"
                let action = "replace \(plan.old?.label ?? member) with \(successor) at \(url)"
                var losses = LossPlan(action)
                if let old = plan.old {
                    losses = try await client.removalPlan(
                        of: old.id,
                        isReplacement: true,
                        action: action
                    )
                }
                if members.count == 1 || plan.new?.name.isEmpty == true && members.count == 2 {
                    losses = losses.deferringStores
                }
                losses.addWriteBackLoss(ifAmong: confirmation.acceptedRisks)
                guard try confirmation.approve(losses) else {
                    return output.show(result(plan.old, plan.new, url), message: "would \(action)")
                }
                let new =
                    if let present = plan.new { present } else {
                        try await add(newMember, client, target)
                    }
                try await Progress.during("waiting for \(url) to start and catch up") {
                    try await promote(new, client)
                }
                guard let old = plan.old else {
                    return output.show(
                        result(nil, new, url),
                        message: "'\(member)' was already removed"
                    )
                }
                let removal = NodeRemoval(
                    member: old,
                    accepted: confirmation.acceptedRisks,
                    waitSeconds: wait,
                    target: target,
                    output: output
                )
                try await removal.run(client)
                output.show(result(old, new, url), message: "removed \(old.label)")
            }
        }

        private func result(_ old: Member?, _ new: Member?, _ url: String) -> OutputValue {
            [
                "old_id": .optional(old?.hex), "new_id": .optional(new?.hex),
                "peer_url": .text(url),
                "replaced": .flag(!confirmation.dryRun),
            ]
        }

        private func add(
            _ new: NewMember,
            _ client: EtcdClient,
            _ target: EtcdTarget
        ) async throws(ClientError) -> Member {
            let added = try await client.addMember(new.url, learner: true, isReplacement: true)
            output.step("added learner \(added.hex) at \(new.url)")
            output.step("start it:  \(new.startCommand(joining: target))")
            Output.note(new.reminder)
            return added
        }

        /// Returns false while the learner has not caught up.
        private func tryToPromote(
            _ member: Member,
            _ client: EtcdClient,
            until deadline: ContinuousClock.Instant
        ) async throws -> Bool {
            do throws(ClientError) {
                // A member promoted by an interrupted run may still lack votes in some groups.
                try await client.promote(
                    member,
                    isResuming: !member.awaitsPromotion,
                    until: deadline,
                    output: output
                )
                return true
            } catch {
                guard error.reason == .learnerNotReady else { throw error }
                return false
            }
        }

        private func promote(_ member: Member, _ client: EtcdClient) async throws {
            let deadline = ContinuousClock.now + .seconds(catchUpSeconds)
            while try await !tryToPromote(member, client, until: deadline) {
                guard .now < deadline else {
                    throw CommandFailure(
                        .timedOut,
                        failure: "the new node has not caught up within \(catchUpSeconds) s; "
                            + "no member was removed",
                        cause:
                            "it has not started, it needs more time, or a keyspace has no leader",
                        fix: "start it with --join and run this command again; to give up: "
                            + "martlet cluster remove \(member.hex)"
                    )
                }
                try await Task.sleep(for: .milliseconds(250))
            }
            let isStandby = try await client.member(member.hex).isStandby
            let result = isStandby ? "it is a standby" : "it votes in every group"
            output.step("promoted \(member.hex); \(result)")
        }
    }
}

/// The state of a replacement, which may have been interrupted at any step.
struct Replacement {
    /// The member to remove.
    ///
    /// Nil if it is already gone.
    let old: Member?

    /// Its replacement.
    ///
    /// Nil if it has not been added yet.
    let new: Member?

    /// The new node is identified by its address, and may have the same name as the old one.
    init(of name: String, at url: String, among members: [Member]) throws {
        new = members.first { $0.peerURLs.contains { PeerURL($0) == PeerURL(url) } }
        guard let new else {
            // A mistyped name must fail before a member is added.
            old = try members.named(name)
            let learners: [Member] = members.filter(\.awaitsPromotion)
            guard learners.count >= MartletController.Limits.learnersMax,
                let learner = learners.first
            else { return }
            throw CommandFailure(
                failure: "the cluster cannot take another learner",
                cause: "\(learner.label) has not been promoted yet",
                fix:
                    "give its peer address instead; or run martlet cluster promote \(learner.hex), "
                    + "or martlet cluster remove \(learner.hex)"
            )
        }
        old = members.filter { $0.id != new.id }.first(named: name)
        guard old != nil || new.awaitsPromotion || [new].first(named: name) == nil else {
            throw CLIError(
                failure: "\(new.label) is already a voting member at \(url)",
                cause: "the new node needs its own peer address while the old one is a member",
                fix: "use another address; or run martlet cluster remove \(new.hex), then martlet "
                    + "cluster add \(url) --learner, start the node, and martlet cluster promote NAME"
            )
        }
    }
}

extension LossPlan {
    /// The plan for an only node, whose stores no other can confirm before the new one has started.
    ///
    /// The cluster checks them when the old member is removed.
    fileprivate var deferringStores: LossPlan {
        let conditions = risks.map {
            "\($0.description), so its removal needs the new node to share its store, or --accept \($0.name)"
        }
        return LossPlan(action, effects: effects + conditions)
    }
}
