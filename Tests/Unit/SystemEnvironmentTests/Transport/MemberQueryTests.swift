import MartletModel
import MartletPeerWire
import NIOCore
import NIOPosix
import Testing

@testable import MartletSystemEnvironment

@Suite(.timeLimit(.minutes(1))) struct MemberQueryTests {
    private let roster = MemberRoster(
        appliedIndex: LogIndex(9),
        members: [MemberRoster.Member(id: second, name: "n2", peerURL: "https://127.0.0.1:2380")]
    )

    private func ask(
        _ station: Station,
        tls: Certificates?
    ) async throws -> Result<MemberQuery.Answer, MemberQuery.Failure> {
        let result = await MemberQuery.ask(
            host: "127.0.0.1",
            port: station.port,
            tls: try tls.map { try PeerTLS($0.configuration()) },
            on: MultiThreadedEventLoopGroup.singleton.next()
        )
        try await station.stop()
        return result
    }

    @Test(arguments: [nil, Certificates.ours])
    func aJoiningNodeGetsTheMembers(_ tls: Certificates?) async throws {
        let station = try await Station(second, peer: first, tls: tls, roster: roster)
        let expected = MemberQuery.Answer(cluster: ClusterID(7), roster: roster)
        #expect(try await ask(station, tls: tls) == .success(expected))
    }

    @Test(arguments: [nil, Certificates.others])
    func theQueryNeedsTheClustersCertificate(_ tls: Certificates?) async throws {
        let station = try await Station(second, peer: first, tls: .ours, roster: roster)
        let result = try await ask(station, tls: tls)
        #expect((try? result.get()) == nil)
        #expect(result != .failure(.unsupported))
    }

    /// Without a roster the receiver takes the path of versions that predate the query.
    @Test func aNodeWithoutTheQueryRejectsIt() async throws {
        let station = try await Station(second, peer: first)
        #expect(try await ask(station, tls: nil) == .failure(.unsupported))
    }
}
