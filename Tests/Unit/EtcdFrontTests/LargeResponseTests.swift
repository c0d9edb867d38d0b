import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletEtcdFront

@Suite struct LargeResponseTests {
    private func expectSameBytes(_ response: some WireMessage, limit: Int) {
        var (message, writer) = (LargeResponse(response), ByteWriter())
        while let piece = message.take(limit) {
            #expect(piece.count == min(limit, message.count - writer.count))
            writer.slice(piece)
        }
        #expect(writer.slice == response.encoded)
    }

    @Test(arguments: [1, 20, 127, 200, 1 << 20])
    func piecesAddUpToTheUsualEncoding(limit: Int) {
        let pairs = [0, 127, 128, 129, 300].map { size in
            KeyValue(
                key: "key",
                createRevision: 1,
                modRevision: 2,
                version: 3,
                value: ByteSlice((0..<size).map { UInt8($0 % 251) }),
                lease: Int64(size % 2)
            )
        }
        let header = ResponseHeader(revision: 9)
        let deletion = DeleteRangeResponse(header: header, deleted: 5, prevKvs: pairs)
        let operations: [ResponseOp.Response?] = [
            .responseRange(RangeResponse(header: header, kvs: pairs, more: true, count: 7)),
            .responseRange(RangeResponse()), .responseDeleteRange(deletion), nil,
            .responsePut(PutResponse(header: header, prevKv: pairs.last)),
        ]
        var txn = TxnResponse(header: header, succeeded: true)
        txn.responses = operations.map { ResponseOp(response: $0) }
        txn.responses.append(ResponseOp(response: .responseTxn(txn)))
        expectSameBytes(txn, limit: limit)
        expectSameBytes(deletion, limit: limit)
        expectSameBytes(CompactionResponse(header: header), limit: limit)
        expectSameBytes(TxnResponse(), limit: limit)
    }
}
