internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Writes one remote segment: workers encode its objects, and each is verified after its upload.
///
/// Only one call may be pending at a time.
final class SegmentWriter {
    private let scope: LeaderScope
    private let charge: PoolCharge
    private var builder: SegmentBuilder

    init(_ scope: LeaderScope, generation: UInt64) {
        let (random, settings) = (scope.context.environment.random, scope.context.settings)
        self.scope = scope
        charge = PoolCharge(settings.uploadBytes, to: scope.context.shard.pools.requests)
        builder = SegmentBuilder(
            id: RemoteSegment.ID(generation: generation, nonce: random.next()),
            encryptionKey: settings.encrypts ? random.bytes(RemoteSegment.keyBytes) : nil,
            blockBytes: settings.blockBytes,
            partBytes: settings.partBytes
        )
    }

    var byteCount: Int { builder.segment.byteCount }
    var endOffset: Offset { builder.segment.endOffset }

    func add(aborted: [AbortedTransaction]) { builder.add(aborted: aborted) }

    /// Appends the batches that `source` returns on a worker thread.
    func write(
        _ source: @escaping @Sendable () -> Result<[StoredBatch], TieringError>,
        then: @escaping Then<Void>
    ) {
        change({ builder in source().map { builder.add($0) } }, then: then)
    }

    /// Writes the rest; the result is nil if there was no batch.
    func finish(undatedAt time: Int64, then: @escaping Then<RemoteSegment?>) {
        guard !builder.isEmpty else { return then(.success(nil)) }
        change({ .success($0.finish(now: time)) }, then: { then($0.map { self.builder.segment }) })
    }

    private func change(
        _ body:
            @escaping @Sendable (inout SegmentBuilder) -> Result<
                [SegmentBuilder.Object], TieringError
            >,
        then: @escaping Then<Void>
    ) {
        let work: @Sendable () -> Result<(SegmentBuilder, [SegmentBuilder.Object]), TieringError> =
            {
                [builder] in
                var changed = builder
                let objects = body(&changed)
                return objects.map { (changed, $0) }
            }
        scope.context.offload(
            work,
            then: onSuccess(else: then) { [self] changed in
                builder = changed.0
                upload(changed.1[...], then: then)
            }
        )
    }

    private func upload(_ objects: ArraySlice<SegmentBuilder.Object>, then: @escaping Then<Void>) {
        guard let object = objects.first else { return then(.success(())) }
        let id = builder.segment.id
        guard scope.partition?.remote.generation == id.generation else {
            return then(.failure(.superseded))
        }
        let key = scope.keys.key(of: id, part: object.part, in: scope.group)
        scope.retrying(
            { [scope] in scope.context.put(key, object.bytes, then: $0) },
            then: onSuccess(else: then) { [self] _ in
                scope.context.counters.uploadedBytes += UInt64(object.bytes.count)
                upload(objects.dropFirst(), then: then)
            }
        )
    }
}
