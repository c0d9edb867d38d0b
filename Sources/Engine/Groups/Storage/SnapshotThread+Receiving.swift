internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

// The follower's side of a snapshot on its way: chunks are written as they come, and the last makes it
// complete. Nothing that the node could start from is touched before.
extension SnapshotThread {
    func receive(
        _ group: GroupID,
        _ metadata: SnapshotMetadata,
        offset: UInt64,
        totalBytes: UInt64,
        bytes: ByteSlice
    ) -> StorageCompletion {
        do throws(StorageError) {
            if offset == 0 { try beginReceiving(group, metadata, bytes) }
            guard let receiving = receivers[group], receiving.metadata == metadata,
                receiving.received == offset
            else { return .snapshotChunkRefused(group, metadata, "chunk out of order") }
            if let bundle = receiving.bundle {
                guard bundle.fits(bytes.count, at: offset, of: totalBytes) else {
                    throw .damaged(
                        path: "the incoming snapshot",
                        offset: 0,
                        reason: "invalid snapshot length"
                    )
                }
                return try receive(group, bytes, bundle)
            }
            try receiving.receiver.append(bytes)
            let received = offset + UInt64(bytes.count)
            receivers[group]?.received = received
            guard received >= totalBytes else {
                return .snapshotChunkReceived(group, metadata, received: received)
            }
            receivers.removeValue(forKey: group)
            do throws(StorageError) {
                return try load(group, metadata, receiving.receiver)
            } catch {
                receiving.abandon()
                throw error
            }
        } catch {
            receivers.removeValue(forKey: group)?.abandon()
            if snapshots.isInDoubt { return stop(after: error) }
            return .snapshotChunkRefused(group, metadata, "\(error)")
        }
    }

    private func beginReceiving(
        _ group: GroupID,
        _ metadata: SnapshotMetadata,
        _ bytes: ByteSlice
    ) throws(StorageError) {
        let progress = receivers[group]?.bundle?.progress ?? IntakeProgress()
        receivers.removeValue(forKey: group)?.abandon()
        receivers[group] = Receiving(
            metadata: metadata,
            receiver: try snapshots.receive(
                group: group,
                index: metadata.index,
                term: metadata.term
            ),
            received: 0,
            bundle: BundleHead(of: bytes).map {
                BundleReceiver(snapshotBytes: $0.snapshotBytes, after: progress)
            }
        )
    }

    /// Its own name is for a snapshot that this node can read: with one that a newer version has
    /// written it could not start again.
    private func load(
        _ group: GroupID,
        _ metadata: SnapshotMetadata,
        _ receiver: SnapshotReceiver<Storage>
    ) throws(StorageError) -> StorageCompletion {
        let received = try receiver.verified()
        let source: SnapshotSource
        do throws(RecoveryError) {
            source = try SnapshotCodec.source(of: received, of: group, from: snapshots)
        } catch {
            receiver.abandon()
            return .snapshotChunkRefused(group, metadata, "\(error)")
        }
        if case .keyspace(let replica) = source, replica.keyspace.valueLayout != nil {
            throw .damaged(path: received.path, offset: 0, reason: "the value files were not sent")
        }
        try receiver.publish()
        forgetBundles(of: group)
        flushed[group] = nil
        return afterPublishing { () throws(StorageError) in
            if case .partition = source { try partitions.settle(group, on: SegmentManifest()) }
            if case .keyspace(let replica) = source {
                try didSave(replica, of: group, at: metadata)
            }
            didAccountForFiles(of: group)
            return .snapshotReceived(group, metadata, source)
        }
    }
}

// Bundles: a snapshot, and then the files that this disk lacks.
extension SnapshotThread {
    private func receive(
        _ group: GroupID,
        _ bytes: ByteSlice,
        _ bundle: BundleReceiver<Storage>
    ) throws(StorageError) -> StorageCompletion {
        guard let receiving = receivers[group] else { preconditionFailure("nothing is received") }
        var neededBytes = 0
        if bundle.takesSnapshot {
            let start = receiving.received == 0 ? BundleHead.byteCount : 0
            try receiving.receiver.append(bytes[start..<bytes.count])
            let received = receiving.received + UInt64(bytes.count)
            receivers[group]?.received = received
            guard bundle.isSnapshotComplete(at: received) else {
                return .snapshotChunkReceived(group, receiving.metadata, received: received)
            }
            let snapshot = try receiving.receiver.verified()
            if let listing = try SnapshotCodec.listing(in: snapshot, from: snapshots) {
                try expectValueFiles(listing, of: group, bundle)
                neededBytes = bundle.valueIntake?.neededByteCount ?? 0
            } else {
                try expectSegments(of: group, in: snapshot, bundle)
            }
        } else {
            do throws(StorageError) {
                try bundle.append(bytes)
            } catch {
                if case .damaged = error, bundle.valueIntake == nil { suspects.insert(group) }
                throw error
            }
        }
        guard let next = bundle.next else { return try finish(group, receiving, bundle) }
        receivers[group]?.received = next
        return .snapshotChunkReceived(
            group,
            receiving.metadata,
            received: next,
            neededBytes: neededBytes
        )
    }

    private func expectValueFiles(
        _ listing: ValueListing,
        of group: GroupID,
        _ bundle: BundleReceiver<Storage>
    ) throws(StorageError) {
        let held = suspects.contains(group) ? [] : values.manifest(of: group)?.files ?? []
        bundle.expect(
            try ValueIntake(
                listing,
                of: group,
                in: values,
                held: held,
                after: bundle.progress
            )
        )
    }

    /// The received state, with the files as this disk has them.
    private func source(
        of group: GroupID,
        _ receiving: Receiving,
        _ bundle: BundleReceiver<Storage>
    ) throws(StorageError) -> SnapshotSource {
        if let replica = try bundle.finished() { return .partition(replica) }
        guard let listing = try bundle.valueIntake?.finish() else {
            preconditionFailure("a bundle without files")
        }
        let received = try receiving.receiver.verified()
        do throws(RecoveryError) {
            return try SnapshotCodec.source(
                of: received,
                of: group,
                from: snapshots,
                values: values,
                listing: listing
            )
        } catch {
            suspects.insert(group)
            if case .storage(let failure) = error { throw failure }
            throw .damaged(path: received.path, offset: 0, reason: "\(error)")
        }
    }

    private func expectSegments(
        of group: GroupID,
        in received: SnapshotDescriptor,
        _ bundle: BundleReceiver<Storage>
    ) throws(StorageError) {
        let source: SnapshotSource
        do throws(RecoveryError) {
            source = try SnapshotCodec.source(of: received, of: group, from: snapshots)
        } catch {
            throw .damaged(path: received.path, offset: 0, reason: "\(error)")
        }
        guard case .partition(let replica) = source else {
            throw .damaged(
                path: received.path,
                offset: 0,
                reason: "segments in a snapshot that is not a partition's"
            )
        }
        try partitions.close(group)
        // After a lost snapshot, the files may have records that no older one lists.
        let saved = mayHaveLostSnapshot(group) ? nil : try savedSegments(of: group)
        let held = if let saved { saved } else { try partitions.discover(group) }
        let needsOwn = saved != nil && replica.segments.segments.contains(where: \.isMissing)
        let own = needsOwn ? try savedPartition(of: group) : nil
        let intake = try SegmentIntake(
            on: snapshots.disk,
            in: snapshots.directory,
            of: group,
            wanted: replica.segments,
            held: held,
            origin: saved == nil ? .discovery : suspects.contains(group) ? .suspect : .snapshot,
            partitions: (wanted: replica.partition, held: own)
        )
        bundle.expect(intake, of: replica)
    }

    /// The partition in this disk's last snapshot; nil if there is none or it is damaged.
    private func savedPartition(of group: GroupID) throws(StorageError) -> Partition? {
        let latest: SnapshotDescriptor?
        do throws(StorageError) {
            latest = try snapshots.latest(of: group)
        } catch .damaged {
            return nil
        }
        guard let latest else { return nil }
        do throws(RecoveryError) {
            let source = try SnapshotCodec.source(of: latest, of: group, from: snapshots)
            guard case .partition(let replica) = source else { return nil }
            return replica.partition
        } catch {
            guard case .storage(let failure) = error else { return nil }
            guard case .damaged = failure else { throw failure }
            return nil
        }
    }

    /// All is here: a snapshot of this node's own says so.
    private func finish(
        _ group: GroupID,
        _ receiving: Receiving,
        _ bundle: BundleReceiver<Storage>
    ) throws(StorageError) -> StorageCompletion {
        let source = try source(of: group, receiving, bundle)
        receivers.removeValue(forKey: group)
        receiving.receiver.abandon()
        let save = SnapshotToSave(
            group: group,
            metadata: receiving.metadata,
            source: source
        )
        let completion = write([save])[0]
        if case .snapshotNotSaved(_, _, let reason) = completion {
            return .snapshotChunkRefused(group, receiving.metadata, reason)
        }
        if case .failed = completion { return completion }
        forgetBundles(of: group)
        suspects.remove(group)
        return afterPublishing { () throws(StorageError) in
            if case .partition(let replica) = source {
                try partitions.settle(group, on: replica.segments)
            }
            return .snapshotReceived(group, receiving.metadata, source)
        }
    }
}
