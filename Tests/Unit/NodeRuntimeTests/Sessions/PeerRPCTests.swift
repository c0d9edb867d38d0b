import MartletEnvironment
import MartletModel
import Testing

@testable import MartletNodeRuntime

private struct Echo: PeerRequest {
    typealias Response = Echo
    static let kind = PeerMessageKind.connections
    let value: UInt8

    init(_ value: UInt8) { self.value = value }
    init(from reader: inout ByteReader) throws(DecodeError) { value = try reader.byte() }
    func write(to writer: inout ByteWriter) { writer.byte(value) }
    func accepts(_ response: Echo) -> Bool { response.value != 0 }
}

/// Nodes 1 and 2, whose notes are delivered only when the test says so.
private final class Network: MartletEnvironment.Clock {
    var now = Instant.zero
    var notes: [ByteSlice] = []
    var forwarded: [ShardID: ByteSlice] = [:]
    var results: [UInt8?] = []
    lazy var caller = start(1)
    lazy var server = start(2)

    func start(_ node: UInt64, shard: Int = 0, boots: UInt64 = 1) -> PeerRPC {
        let rpc = PeerRPC(
            node: NodeID(node),
            shard: ShardID(shard),
            boots: boots,
            clock: self,
            transmit: { note, _ in self.notes.append(note) },
            requestTurn: {}
        )
        rpc.serve(Echo.self) {
            $1($0)
        } forwardingResponses: { note, _, shard in
            self.forwarded[shard] = note
        }
        return rpc
    }

    func call(_ value: UInt8, attempts: Int = 1) {
        caller.call(Echo(value), at: NodeID(2), attempts: attempts) {
            self.results.append($0?.value)
        }
    }

    func answer(as node: UInt64 = 2) {
        for note in exchange(&notes, with: []) { server.receive(note, from: NodeID(1)) }
        for note in exchange(&notes, with: []) { caller.receive(note, from: NodeID(node)) }
    }

    func timeOut() {
        now = now + PeerRPC.attemptNanoseconds
        caller.pending.advance(to: now)
    }
}

@Suite struct PeerRPCTests {
    private let network = Network()

    @Test(arguments: 0...3) func aCallEndsOnceDespiteLossAndDuplication(losses: Int) {
        network.call(5, attempts: 3)
        for _ in 0..<losses {
            network.notes = []
            network.timeOut()
        }
        network.notes += network.notes
        network.answer()
        network.timeOut()
        let expected: [UInt8?] = [losses < 3 ? 5 : nil]
        #expect(network.results == expected)
    }

    @Test func aResponseReachesOnlyTheShardThatCalled() {
        network.call(5)
        network.notes = []
        let other = network.start(1, shard: 3)
        other.call(Echo(7), at: NodeID(2)) { network.results.append($0?.value) }
        network.answer()
        #expect(network.results.isEmpty)
        other.receive(network.forwarded[ShardID(3)] ?? .empty, from: NodeID(2))
        #expect(network.results == [7])
    }

    @Test func responsesThatAreUnfitLateOrFromAnotherNodeAreIgnored() {
        network.call(0)
        network.answer()
        network.call(5)
        network.answer(as: 3)
        network.call(6)
        network.timeOut()
        network.answer()
        #expect(network.results == [nil, nil, nil])
    }

    @Test func aResponseToAnEarlierProcessIsIgnored() {
        network.call(5)
        network.caller = network.start(1, boots: 2)
        network.call(6)
        network.answer()
        #expect(network.results == [6])
    }

    @Test func aSilentNodeKeepsItsPositionAmongTheResponses() {
        network.caller.call(Echo(5), atEach: [NodeID(2), NodeID(1)]) {
            network.results = $0.map { $0?.value }
        }
        network.timeOut()
        #expect(network.results == [nil, 5])
    }

    @Test func eachTypeOfCallHasItsOwnBound() {
        func begins<Event>(_ type: Event.Type) -> Bool {
            network.caller.pending.begin(type, limit: 1) { _, _ in
                network.now == .zero ? Instant.zero : nil
            } != nil
        }
        var outcomes = [begins(Int.self), begins(Int.self), begins(String.self)]
        network.timeOut()
        outcomes.append(begins(Int.self))
        #expect(outcomes == [true, false, true, true])
    }

    @Test func invalidNotesAreCounted() {
        for bytes: [UInt8] in [[], [0x45], [0x99], [0xf1]] {
            network.server.receive(ByteSlice(bytes), from: NodeID(1))
        }
        #expect(network.server.invalidCount == 3)
    }
}
