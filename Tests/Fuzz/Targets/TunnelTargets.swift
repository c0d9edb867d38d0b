import MartletController
import MartletModel
import MartletNodeRuntime
import MartletOperations

@testable import MartletKafkaFront

/// The peer notes of the tunnels that carry in-process clients' Kafka connections.
extension FuzzTarget {
    static let tunnelTargets: [FuzzTarget] = [FuzzTarget("tunnel", samples: tunnelSamples, tunnel)]

    private static func tunnelSamples() -> [ByteSlice] {
        let caller = InternalCaller(
            identity: Identity(user: "ann").delegate(in: TenantID(3)),
            host: "::1"
        )
        let listener = KafkaListener(name: "default", isEncrypted: true, requiresPassword: true)
        let header = TunnelHeader(caller: caller, listener: listener).encoded
        let segment = ReliableStream.Segment(acknowledged: 1, sequence: 2, payload: header)
        return [header]
            + [segment, nil].map { TunnelMessage(isFromOrigin: true, id: 7, segment: $0).encoded }
    }

    /// The input is tried as a note and as a tunnel's first message.
    private static func tunnel(_ input: ByteSlice, _ run: FuzzRun) {
        roundTrip(TunnelMessage.self, input, run)
        if let header = run.decoding({ try? TunnelHeader(decoding: input) }) {
            run.expect(
                (try? TunnelHeader(decoding: header.encoded)) == header,
                "\(header) came back changed"
            )
        }
    }
}
