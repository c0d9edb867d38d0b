internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Replaces a partition's manifest with one of its current state.
///
/// It is the first job of each term, so it sees a rollback before anything is uploaded or deleted.
struct ManifestJob {
    /// Differs whenever the manifest would.
    struct Version: Equatable {
        let name: String
        let generation: UInt64
        let logStart: Offset
        let partitionCount: Int
        let settings: [TopicSetting]
        let key: ManifestKey?

        init(_ partition: Partition, of topic: TopicRecord, _ tiering: TieringSettings) {
            name = topic.lastLiveName
            generation = partition.remote.generation
            logStart = partition.logStartOffset
            partitionCount = topic.partitions.count
            settings = topic.settings
            key = tiering.encrypts ? tiering.manifestKey() : nil
        }
    }

    let scope: LeaderScope
    let done: Then<Version>

    private var context: TieringContext { scope.context }

    func run() {
        scope.verify([], else: done) {
            ManifestSurvey.take(
                of: scope.group,
                context,
                scope.keys,
                then: onSuccess(else: done) { replace($0, isLeaderConfirmed: false) }
            )
        }
    }

    private func replace(_ survey: ManifestSurvey, isLeaderConfirmed: Bool) {
        guard let partition = scope.partition else { return done(.failure(.superseded)) }
        let names = survey.own.compactMap { scope.keys.manifestName($0.key) }
        let position = (partition.remote.generation, UInt64(partition.logStartOffset.number))
        let isAhead = { (name: ManifestName) in (name.generation, name.logStart) > position }
        let listed = names.last(where: isAhead)
        guard let ahead = listed ?? survey.vanished.last(where: isAhead) else {
            return write(partition, survey)
        }
        guard isLeaderConfirmed else {
            // Only a commit tells a rollback from the work of a newer leader.
            return scope.propose(
                .fence(generation: 0),
                then: onSuccess(else: done) { _ in replace(survey, isLeaderConfirmed: true) }
            )
        }
        // The release of an earlier rollback must not cover this one.
        let marker = scope.keys.releaseMarker(of: ahead.history + ManifestName.rollbackSuffix)
        context.request(
            .delete([marker]),
            then: onSuccess(else: done) { _ in
                if listed == nil { recordMissing(ahead, survey) } else { setAside(ahead, survey) }
            }
        )
    }

    /// Records a manifest that cannot be set aside as missing, which stops the partition's sweeps.
    private func recordMissing(_ name: ManifestName, _ survey: ManifestSurvey) {
        var moved = name
        moved.history += ManifestName.rollbackSuffix
        context.warn(
            "\(scope.keys.key(of: name)) is newer than its partition, as after a rollback of the "
                + "disks, and is missing: the partition's objects are kept; check the store's mounts"
        )
        survey.record([moved], context, then: onSuccess(else: done) { _ in run() })
    }

    /// Moves a manifest to a history of its own, which keeps its segments from being deleted.
    private func setAside(_ name: ManifestName, _ survey: ManifestSurvey) {
        var moved = name
        moved.history += ManifestName.rollbackSuffix
        let (old, new) = (scope.keys.key(of: name), scope.keys.key(of: moved))
        context.warn(
            "\(old) is newer than its partition, as after a rollback of the disks: its records are "
                + "kept, see 'martlet object-store status'"
        )
        let recorded: Then<Void> = onSuccess(else: done) { _ in
            context.request(.delete([old]), then: onSuccess(else: done) { _ in run() })
        }
        let copied: Then<Void> = onSuccess(else: done) { [moved] _ in
            survey.record([moved], context, then: recorded)
        }
        context.download(old, then: onSuccess(else: done) { context.put(new, $0, then: copied) }) {
            (bytes: ByteSlice) throws(DecodeError) -> ByteSlice in
            _ = try StoredManifest(bytes)
            return bytes
        }
    }

    private func write(_ partition: Partition, _ survey: ManifestSurvey) {
        guard let (topic, index) = context.shard.metadata?.partition(of: scope.group) else {
            return done(.failure(.superseded))
        }
        let version = Version(partition, of: topic, context.settings)
        guard version.key != nil || !context.settings.encrypts else {
            return done(.failure(.unavailable("the key for manifests has not been wrapped yet")))
        }
        let manifest = RemoteManifest(
            topic: version.name,
            topicID: topic.id,
            partition: index,
            partitionCount: version.partitionCount,
            settings: topic.settings.filter { !InternalSetting.names.contains($0.name) },
            logStart: version.logStart,
            segments: partition.remote.segments
        )
        let listed = survey.own.map(\.key)
        var old = listed.compactMap(scope.keys.manifestName)
        let name = ManifestName(
            group: scope.group,
            history: context.history,
            generation: version.generation,
            logStart: UInt64(version.logStart.number),
            revision: (old.map(\.revision).max() ?? 0) &+ 1,
            isSealed: version.key != nil
        )
        // A node without encryption cannot store segment keys, so it keeps the manifest that has them.
        if !name.isSealed, manifest.segments.contains(where: { $0.encryptionKey != nil }),
            let sealed = old.lastIndex(where: \.isSealed)
        {
            old.remove(at: sealed)
        }
        let marker = scope.keys.deletionMarker(of: scope.group, in: context.history)
        let replaced = old.map { scope.keys.key(of: $0) } + listed.filter { $0 == marker }
        let recorded: Then<Void> = onSuccess(else: done) { _ in
            context.request(.delete(replaced)) { done($0.map { _ in version }) }
        }
        let written: Then<Void> = onSuccess(else: done) { _ in
            survey.record([name], context, then: recorded)
        }
        let salt = context.environment.random.bytes(16)
        context.offload(
            { manifest.encoded(key: version.key, salt: salt) },
            then: { context.put(scope.keys.key(of: name), $0, then: written) }
        )
    }
}
