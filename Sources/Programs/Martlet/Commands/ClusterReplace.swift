import Configuration
import ArgumentParser
import Client
import EtcdWire
import KeyspaceModel

extension Cluster {
    /// Add a learner, wait until it has caught up, promote it, remove the old one: each step is looked up
    /// first, so the command may be given again after it was interrupted.
    ///
    /// Whoever is to go stays until the new one votes, whether it is up or not. At no time does the cluster
    /// have fewer members than before, and a command that breaks off has taken nothing away.
    struct Replace: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Put a new node in a member's place, and wait until that is done.",
            discussion: """
                Adds a learner at PEER, waits until it has started and caught up, promotes it, waits \
                until its vote counts in every group, moves MEMBER's replicas, and removes MEMBER, \
                which may be up or down. Run it again if it was interrupted.
                """
        )

        @Argument(help: "Who is to go: a name, or a number as 'cluster status' shows it.")
        var member: String

        @Argument(help: "Where the other nodes will reach the new one: HOST:PORT, or a URL.")
        var peer: String

        @Option(
            help:
                "Seconds to wait for the new node to vote (default: 600), and then for the replicas to move (default: no limit)."
        )
        var wait: Int?

        @Flag(help: "Remove MEMBER even if partitions without a live majority are lost.")
        var force = false

        @OptionGroup var endpoints: Endpoints

        private var catchUpSeconds: Int { wait ?? 600 }

        func run() async throws {
            let url = try Output.usage { () throws(CLIError) in try MemberName.url(of: peer) }
            try await endpoints.withClient { client in
                let members = try await client.memberList().members
                let replacement = try Replacement(of: member, at: url, among: members)
                let new =
                    if let present = replacement.new { present } else { try await add(url, client) }
                try await promote(new, client)
                guard let old = replacement.old else {
                    return print("nobody else is called '\(member)': it was removed before")
                }
                try await NodeRemoval(
                    member: old,
                    force: force,
                    waitSeconds: wait,
                    endpoints: endpoints
                ).run(client)
            }
        }

        private func add(_ url: String, _ client: EtcdClient) async throws(ClientError) -> Member {
            let added = try await client.addMember(url, learner: true, inPlaceOfAnother: true)
            print("added learner \(added.hex) at \(url)")
            print(MemberName.start(at: url, endpoints.endpoints))
            Output.flush()
            return added
        }

        /// Whether it was promoted; false while it is not in sync.
        private func isPromoted(
            _ member: Member,
            _ client: EtcdClient,
            until deadline: ContinuousClock.Instant
        ) async throws -> Bool {
            do throws(ClientError) {
                // Who was promoted before this command was interrupted may still lack votes.
                try await client.promoteMember(
                    member,
                    mayVote: !member.isLearner,
                    until: deadline
                )
                return true
            } catch {
                guard error.isRefusal("which is in sync with leader") else { throw error }
                return false
            }
        }

        /// Again until the learner is in sync, or time is up.
        private func promote(_ member: Member, _ client: EtcdClient) async throws {
            let clock = ContinuousClock()
            let deadline = clock.now + .seconds(catchUpSeconds)
            while try await !isPromoted(member, client, until: deadline) {
                guard clock.now < deadline else {
                    Output.printError(late(member))
                    throw ExitCode(ClientError.timedOut.exitCode)
                }
                try await clock.sleep(for: .milliseconds(250))
            }
            print("promoted \(member.hex), whose vote counts in every group")
        }

        private func late(_ new: Member) -> CLIError {
            CLIError(
                failure:
                    "the new node has not caught up within \(catchUpSeconds) s; nobody was removed",
                cause: "it has not started, it needs longer, or a keyspace has no leader (martlet "
                    + "keyspace list)",
                fix:
                    "start it with --join, and give this command again; to give up: martlet cluster "
                    + "remove \(new.hex)"
            )
        }
    }
}

/// What of a replacement is there already, as it may have been interrupted anywhere.
struct Replacement {
    /// Who is to go; nil if it is gone.
    let old: Member?

    /// Who is to come; nil if it is still to be added.
    let new: Member?

    /// The new node may have the old one's name, as that says nothing but who is meant.
    init(of name: String, at url: String, among members: [Member]) throws(CLIError) {
        new = members.first { $0.peerURLs.contains(url) }
        guard let new else {
            // Before anybody is added: the name may be mistyped.
            old = try members.named(name)
            return
        }
        old = members.filter { $0.id != new.id }.first(named: name)
        guard old != nil || new.isLearner || [new].first(named: name) == nil else {
            throw CLIError(
                failure: "\(new.label) has the address \(url) itself, and votes",
                cause:
                    "the new node needs an address of its own as long as the old one is a member",
                fix: "another PEER; or martlet cluster remove \(new.hex), then martlet cluster add "
                    + "--learner, start it, and martlet cluster promote"
            )
        }
    }
}

extension ClientError {
    /// Whether the server refused with a message that ends so; etcd's clients match on it, too.
    func isRefusal(_ text: String) -> Bool {
        switch self {
        case .refused(_, let message): message.hasSuffix(text)
        case .unreachable, .timedOut, .malformedAnswer: false
        }
    }
}
