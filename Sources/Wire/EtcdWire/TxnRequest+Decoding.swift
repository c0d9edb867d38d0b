public import MartletModel

extension TxnRequest {
    /// Like `init(decoding:)`, but any transaction of up to `operations` operations decodes.
    public init(decoding bytes: ByteSlice, allowing operations: Int) throws(DecodeError) {
        // The reader counts every operation and every transaction, including the outermost.
        let counted = 2 * min(operations, bytes.count) + 1
        self = try WireReader.message(
            in: bytes,
            operationsMax: max(EtcdWireLimits.operationsMax, counted)
        )
    }
}
