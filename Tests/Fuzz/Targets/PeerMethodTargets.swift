import MartletController
import MartletEtcdFront
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletOperations

@testable import MartletKafkaFront

/// The peer methods with the standard encoding.
extension FuzzTarget {
    static let peerMethodTargets: [FuzzTarget] = [
        FuzzTarget("peer-methods", bytesPerByte: 128, samples: peerMethodSamples) { input, run in
            roundTrip(PeerCall<ImportQuery>.self, input, run)
            roundTrip(PeerCall<ReservationRequest>.self, input, run)
            _ = run.decoding { try? PeerCall<CacheQuery>(decoding: input) }
            _ = run.decoding { try? PeerCall<StoreInventoryRequest>(decoding: input) }
            _ = run.decoding { try? PeerCall<QuorumQuery>(decoding: input) }
            _ = run.decoding { try? PeerCall<ConnectionQuery>(decoding: input) }
        }
    ]

    static func roundTrip<Message: PeerMessage & Equatable>(
        _ type: Message.Type,
        _ input: ByteSlice,
        _ run: FuzzRun
    ) {
        guard let note = run.decoding({ try? Message(decoding: input) }) else { return }
        run.expect((try? Message(decoding: note.encoded)) == note, "\(note) came back changed")
    }

    private static func peerMethodSamples() -> [ByteSlice] {
        let imports: [PeerCall<ImportQuery>] = [
            .request(id: 7, ImportQuery(GroupID(9))), .response(id: 7, .running),
        ]
        let quorums: [PeerCall<QuorumQuery>] = [
            .request(id: 7, QuorumQuery()), .response(id: 7, .init(quorum: .init())),
        ]
        let stores: [PeerCall<StoreInventoryRequest>] = [
            .request(id: 7, .held), .response(id: 7, StoreInventory()),
            .request(id: 7, .tiered(held: StoreInventory())),
        ]
        let reservations: [PeerCall<ReservationRequest>] = [
            .request(id: 7, ReservationRequest(producer: ProducerID(3), groups: [GroupID(9)])),
            .response(id: 7, .init(isReserved: true)),
        ]
        let caches: [PeerCall<CacheQuery>] = [
            .request(id: 7, CacheQuery(.default, keyspace: "k")), .response(id: 7, .init(["p:"])),
        ]
        let notes = stores.map(\.encoded) + imports.map(\.encoded) + quorums.map(\.encoded)
        return notes + reservations.map(\.encoded) + caches.map(\.encoded)
    }
}
