internal import MartletBytes
internal import MartletController

/// Encodes a change of the cluster settings: settings, removed names, and an optional throttle.
enum ClusterConfigCodec {
    static func encode(_ change: ClusterConfigChange, into writer: inout ByteWriter) {
        ControlRecordCodec.encode(change.settings, into: &writer)
        ControlRecordCodec.encode(change.removed, into: &writer)
        writer.byte(change.throttle == nil ? 0 : 1)
        if let throttle = change.throttle { ControlRecordCodec.encode(throttle, into: &writer) }
    }

    static func change(from reader: inout ByteReader) throws(DecodeError) -> ClusterConfigChange {
        var change = ClusterConfigChange()
        change.settings = try ControlRecordCodec.settings(from: &reader)
        change.removed = try ControlRecordCodec.names(from: &reader)
        if try reader.byte() != 0 {
            change.throttle = try ControlRecordCodec.throttle(from: &reader)
        }
        return change
    }
}
