internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

extension ProduceError {
    static let readOnly = ProduceError.explained(
        .policyViolation,
        "the topic is a read-only copy that a mirror or a restore is filling: write to its source, "
            + "or run 'martlet mirror promote'"
    )
}

/// The checks of an ``ImportEnvelope`` that run on the partition's shard.
enum ImportAdmission {
    /// Returns the envelope if it is intact and meant for this topic; its records are not read.
    static func envelope(
        _ bytes: ByteSlice,
        for settings: TopicSettings
    ) throws(ProduceError) -> RecordBatch {
        let batch: RecordBatch
        do throws(BatchError) {
            batch = try RecordBatch(bytes)
        } catch {
            throw .batch(error)
        }
        guard batch.hasSoundChecksum else { throw .batch(.corrupt) }
        let envelope: ImportEnvelope
        let command: ImportCommand
        do throws(DecodeError) {
            envelope = try ImportEnvelope(batch)
            command = try ImportCommand(decoding: envelope.command)
        } catch {
            throw .explained(.invalidRecord, "invalid import: \(error)")
        }
        // A promotion must also work after the setting was removed.
        guard command != .finish else { return batch }
        guard let source = settings.importSource else {
            throw .explained(.producerFenced, "the topic was promoted, or has no import.source")
        }
        guard envelope.source == ByteSlice(source) else {
            throw .explained(.producerFenced, "the topic's import.source names another source")
        }
        return batch
    }
}
