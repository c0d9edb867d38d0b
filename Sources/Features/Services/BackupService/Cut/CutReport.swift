internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// A node's response to a hold, which has no witnesses, and to its release.
struct CutReport: PeerPayload, Sendable {
    /// Random for each hold, so that a release cannot confirm one that a late duplicate has begun.
    var nonce: UInt64 = 0
    var witnesses: [CutWitness] = []

    /// Where each group's state can be read: at a leader that no other can have replaced before the release.
    ///
    /// As in a linearizable read, that is so if a majority of its voters has no later term afterwards.
    static func leaders(in reports: [(node: NodeID, report: CutReport)]) -> [GroupID: NodeID] {
        var terms: [NodeID: [GroupID: Term]] = [:]
        for (node, report) in reports {
            terms[node] = Dictionary(report.witnesses.map { ($0.group, $0.term) }) { $1 }
        }
        var leaders: [GroupID: NodeID] = [:]
        for (node, report) in reports {
            for leader in report.witnesses where !leader.quorums.isEmpty {
                let isConfirmed = leader.quorums.allSatisfy { (voters: [NodeID]) -> Bool in
                    let loyal = voters.count {
                        terms[$0]?[leader.group].map { $0 <= leader.term } ?? false
                    }
                    return loyal > voters.count / 2
                }
                if isConfirmed { leaders[leader.group] = node }
            }
        }
        return leaders
    }
}

extension CutReport {
    init(from reader: inout ByteReader) throws(DecodeError) {
        nonce = try reader.integer()
        while !reader.isAtEnd {
            let (group, term) = try (GroupID(reader.varint()), Term(reader.varint()))
            var quorums: [[NodeID]] = []
            for _ in 0..<(try reader.byte()) {
                var voters: [NodeID] = []
                for _ in 0..<(try reader.varint()) { voters.append(NodeID(try reader.varint())) }
                quorums.append(voters)
            }
            witnesses.append(CutWitness(group: group, term: term, quorums: quorums))
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(nonce)
        for witness in witnesses {
            writer.varints(witness.group.number, witness.term.number)
            writer.byte(UInt8(witness.quorums.count))
            for voters in witness.quorums {
                writer.varint(UInt64(voters.count))
                for voter in voters { writer.varint(voter.number) }
            }
        }
    }
}
