public import MartletBytes
public import MartletController
public import MartletReplication

// For code that reads or extends the control group's log without running the group.
extension ClusterRecord {
    /// The kind and the body of the command that carries the record.
    public var command: (kind: CommandKind, body: ByteSlice) {
        (ControlRecordCodec.kind(of: self), ControlRecordCodec.encode(self))
    }

    public init(_ kind: CommandKind, decoding body: ByteSlice) throws(DecodeError) {
        self = try ControlRecordCodec.decode(kind, body)
    }
}
