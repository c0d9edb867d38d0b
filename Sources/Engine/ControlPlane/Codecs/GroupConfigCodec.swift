internal import MartletBytes
internal import MartletController

/// Encodes consumer group settings for the control group's log and snapshots.
enum GroupConfigCodec {
    static func encode(_ config: GroupConfig, into writer: inout ByteWriter) {
        writer.lengthPrefixed(config.group)
        ControlRecordCodec.encode(config.settings, into: &writer)
    }

    static func encode(_ configs: [GroupConfig], into writer: inout ByteWriter) {
        writer.varint(UInt64(configs.count))
        for config in configs { encode(config, into: &writer) }
    }

    static func record(from reader: inout ByteReader) throws(DecodeError) -> ClusterRecord {
        let change = try config(from: &reader)
        return .groupConfigured(change, removed: try ControlRecordCodec.names(from: &reader))
    }

    static func configs(from reader: inout ByteReader) throws(DecodeError) -> [GroupConfig] {
        var configs: [GroupConfig] = []
        for _ in 0..<(try ControlRecordCodec.count(from: &reader, limit: GroupConfig.countMax)) {
            configs.append(try config(from: &reader))
        }
        return configs
    }

    private static func config(from reader: inout ByteReader) throws(DecodeError) -> GroupConfig {
        let group = try reader.lengthPrefixed().compacted
        return GroupConfig(group: group, settings: try ControlRecordCodec.settings(from: &reader))
    }
}
