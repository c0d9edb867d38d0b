import ArgumentParser
import FoundationEssentials
import MartletAdminClient
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletNode
import MartletNodeSettings
import NIOSSL

/// A connection to a cluster that has proved to be the one that a join token pins.
struct JoinExchange {
    /// Far below the hour by which certificates are backdated.
    private static let clockDifferenceMax: TimeInterval = 300

    /// No member is added until the previous one has started.
    private static let retryPeriod = Duration.seconds(60)
    private static let newToken =
        "run 'martlet cluster token create' as an admin, and use what it prints"

    private let address: Address
    private let token: JoinToken
    private let client: JoinClient

    /// Gets the CA without verifying the server, which learns nothing until that CA has verified it.
    init(with address: Address, token: JoinToken) async throws {
        (self.address, self.token) = (address, token)
        let endpoint = Endpoint(host: address.host, port: address.port)
        var unverified = TLSConfiguration.makeClientConfiguration()
        unverified.certificateVerification = .none
        let offer: JoinClient.Offer
        do {
            offer = try await JoinClient(endpoint, tls: unverified).offer()
        } catch {
            throw CommandFailure(
                .unavailable,
                failure: "cannot ask \(address) for its cluster's CA",
                cause: error.description,
                fix:
                    "name a running node as the join command was printed, and open that port to this machine"
            )
        }
        guard token.pins(offer.clientCa) else {
            throw CommandFailure(
                .denied,
                failure:
                    "\(address) does not have the CA that the token pins, so the token was not sent",
                cause:
                    "it belongs to another cluster, the CA has changed, or the token is mistyped",
                fix: "check the host, or \(Self.newToken)"
            )
        }
        try Self.checkClock(against: offer.timeMs, of: address)
        client = JoinClient(endpoint, tls: try .adminClient(authority: offer.clientCa))
    }

    /// Adds the node as a member, and returns the CAs.
    func redeem(for node: NodeConfiguration, claim: String) async throws -> JoinClient.Grant {
        let peer = (node.peerAdvertised ?? node.peer)?.description ?? ""
        do {
            return try await Progress.during("joining through \(address)") {
                try await client.join(
                    token: token.text,
                    claim: claim,
                    name: node.name,
                    peer: peer,
                    for: Self.retryPeriod
                )
            }
        } catch let error as AdminError {
            throw explain(error)
        }
    }

    private func explain(_ error: AdminError) -> CommandFailure {
        let (exit, fix): (ExitCode, String) =
            switch error {
            case .rejected(.unauthenticated, _), .rejected(.forbidden, _): (.denied, Self.newToken)
            case .rejected(.conflict, _):
                (
                    .failure,
                    "give another --name or --host; if that member is lost, see docs/operations/recovery.md#failed-node"
                )
            case .unreachable where !error.isTransient:
                (
                    .unavailable,
                    "use a host that the node's certificate names, as in the printed command"
                )
            default:
                (
                    .unavailable,
                    "start or remove the members that 'martlet cluster status' shows as down or not "
                        + "started, and run this command again"
                )
            }
        return CommandFailure(
            exit,
            failure: "cannot join through \(address)",
            cause: error.description,
            fix: fix
        )
    }

    private static func checkClock(
        against milliseconds: Int64,
        of address: Address
    ) throws(CommandFailure) {
        let (own, theirs) = (Date(), Date(timeIntervalSince1970: Double(milliseconds) / 1_000))
        guard abs(own.timeIntervalSince(theirs)) > clockDifferenceMax else { return }
        throw CommandFailure(
            failure:
                "the clocks of this machine and of \(address.host) differ by more than 5 minutes",
            cause:
                "it is \(own.formatted(.iso8601)) here and \(theirs.formatted(.iso8601)) there, and "
                + "certificates and tokens are valid only for a time",
            fix:
                "correct the wrong one, as with 'sudo timedatectl set-ntp true', and run this command again"
        )
    }
}
