public import MartletController
public import MartletModel
public import MartletStorage

extension ClusterRecord {
    /// The kind and the body of the command that carries the record.
    public var command: (kind: CommandKind, body: ByteSlice) {
        guard case .withFields(let fields, let record) = self else {
            let (kind, body) = MetadataLayouts.commands.encode(self)
            return (kind, body)
        }
        let (kind, body) = record.command
        return (kind, ByteSlice(body.array + MetadataLayouts.taggedFields.encode(fields).array))
    }

    public init(_ kind: CommandKind, decoding body: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(body)
        let record = try MetadataLayouts.commands.read(kind, from: &reader)
        let fields = try MetadataLayouts.taggedFields.read(&reader)
        self = fields.isEmpty ? record : .withFields(fields, record)
    }
}
