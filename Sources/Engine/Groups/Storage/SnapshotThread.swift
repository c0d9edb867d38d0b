public import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// Carries out the jobs of snapshots, on a thread where they delay nobody or in the simulator.
public final class SnapshotThread<Storage: Disk> {
    let snapshots: SnapshotStore<Storage>
    let partitions: PartitionStorage<Storage>
    let values: ValueStore<Storage>
    let chunkBytes: Int
    private let scrubber: Scrubber<Storage>
    private var valueScrubber: ValueScrubber<Storage>
    private var sleepFile: SleepFile<Storage>

    /// Of this pass: groups, and which of their segments is next; the last comes first.
    private var unscrubbed: [(group: GroupID, number: Int)] = []

    /// The journal files of a pass that has not begun, because its listings have failed so far.
    private var waitingPass: [ColdJournalFile]?

    /// How often in a row the next of them could not be read.
    private var failedReads = 0

    /// What goes to followers; what was begun last is at the end.
    var bundles: [(target: ReplicaID, bundle: SnapshotBundle)] = []

    var receivers: [GroupID: Receiving] = [:]

    /// Partitions that may have files which no snapshot lists; those are deleted after the next one.
    var untidy: Set<GroupID> = []

    /// Partitions whose newest snapshot is lost, and whose files the one that was loaded may not list.
    var outdated: Set<GroupID> = []

    /// Groups whose last transfer ended with a corrupt file, which may have been their own.
    var suspects: Set<GroupID> = []

    /// Why the node is stopping, if the disk has a snapshot that the shard does not know.
    var fatalFailure: StorageError?

    let indexes = SegmentIndexCache()

    /// What partitions have in segments that were flushed since their last snapshots: readers go by it.
    var flushed: [GroupID: SegmentManifest] = [:]

    struct Receiving {
        var metadata: SnapshotMetadata
        var receiver: SnapshotReceiver<Storage>
        var received: UInt64
        var bundle: BundleReceiver<Storage>?

        func abandon() {
            bundle?.abandon()
            receiver.abandon()
        }
    }

    /// `chunkBytes` of a snapshot go to a peer at a time.
    public init(
        _ snapshots: SnapshotStore<Storage>,
        chunkBytes: Int = ShardLimits.snapshotChunkBytes,
        segments: SegmentSettings = SegmentSettings(),
        valueFiles: ValueFileSettings = ValueFileSettings()
    ) {
        values = ValueStore(on: snapshots.disk, in: snapshots.directory, settings: valueFiles)
        valueScrubber = ValueScrubber(values)
        scrubber = Scrubber(snapshots)
        sleepFile = SleepFile(on: snapshots.disk, besides: snapshots.directory)
        partitions = PartitionStorage(
            on: snapshots.disk,
            in: snapshots.directory,
            settings: segments
        )
        self.snapshots = snapshots
        self.chunkBytes = chunkBytes
    }

    public func run(_ job: SnapshotJob) -> StorageCompletion {
        switch job {
        case .scrub(let byteCount, let files): scrub(byteCount, files)
        case .erase(let job): erase(job)
        case .save, .flush: run([job])[0]
        case .sweep(let group, let manifest): sweep(group, manifest)
        case .read(let group, let metadata, let offset, let target):
            read(group, metadata, offset: offset, target: target)
        case .receive(let group, let metadata, let offset, let totalBytes, let bytes):
            receive(group, metadata, offset: offset, totalBytes: totalBytes, bytes: bytes)
        case .deleteValueFiles(let group, let numbers): deleteValueFiles(numbers, of: group)
        case .drop(let group): drop([group])[0]
        case .examine(let read): .examined(read.run(on: snapshots.disk, in: snapshots.directory))
        case .reclaim: reclaim()
        case .saveSleep(let report): sleepFile.save(report)
        }
    }

    /// Nil if segments cannot refer to journal files on this disk.
    var splicer: (any SplicingDisk)? { snapshots.disk as? any SplicingDisk }

    /// The group's snapshot lists all of its segments again, or it has none any more.
    func didAccountForFiles(of group: GroupID) {
        outdated.remove(group)
        splicer?.didAccount(for: SegmentFiles(in: snapshots.directory, of: group).folder)
    }

    /// Whether the group may have had a newer snapshot than its latest.
    func mayHaveLostSnapshot(_ group: GroupID) -> Bool {
        snapshots.torn.contains(group) || outdated.contains(group)
    }

    private func reclaim() -> StorageCompletion {
        do throws(DiskError) {
            return .reclaimed(hasMore: try splicer?.reclaim() ?? false)
        } catch {
            return .failed("\(StorageError.failed(error))")
        }
    }

    /// Journal and snapshots first, then segments, each of which is read in one piece, then value files.
    private func scrub(_ byteCount: Int, _ files: [ColdJournalFile]?) -> StorageCompletion {
        if let files = files ?? waitingPass {
            waitingPass = files
            guard let groups = try? snapshots.groups(), scrubber.begin(files) else {
                return .scrubbed(ScrubReport())
            }
            (waitingPass, unscrubbed) = (nil, groups.reversed().map { ($0, 0) })
            valueScrubber.begin(groups)
        }
        var report = scrubber.advance(byteCount: byteCount)
        if case .journal(.damaged(let path, _, _))? = report.finding {
            splicer?.distrustJournalFile(at: path)
        }
        guard report.isPassDone else { return .scrubbed(report) }
        scrubSuspectsFirst()
        while report.hasRoom(within: byteCount), let (group, number) = unscrubbed.popLast() {
            var manifest = partitions.manifest(of: group)
            do throws(StorageError) {
                if manifest == nil {
                    manifest = try savedSegments(of: group)
                    if manifest != nil { report.fileCount += 1 }
                }
                guard let manifest else { continue }
                let count = try partitions.verify(number, of: group, manifest)
                failedReads = 0
                guard let count else { continue }
                report.byteCount += count
                report.fileCount += 1
                unscrubbed.append((group, number + 1))
            } catch .full {
                // An index was to be made anew: the records are well, and the rest has time.
                continue
            } catch .failed where failedReads < ShardLimits.failedReadsRepeatedMax {
                // A disk that has only failed to read may do better at the next step.
                failedReads += 1
                unscrubbed.append((group, number))
                break
            } catch {
                failedReads = 0
                // The scrubber has reported a snapshot that cannot be read.
                guard let segment = manifest?.segments[number] else { continue }
                report.finding = .segment(group, segment.baseOffset, error)
                unscrubbed.append((group, number + 1))
            }
        }
        valueScrubber.advance(&report, byteCount: byteCount)
        report.isPassDone = unscrubbed.isEmpty && valueScrubber.isPassDone
        return .scrubbed(report)
    }

    /// Damage in the journal may have hit referenced batches, and a whole pass can take days.
    private func scrubSuspectsFirst() {
        guard let paths = splicer?.takeSuspects(), !paths.isEmpty else { return }
        let suspects = Set(paths)
        for group in (try? snapshots.groups()) ?? [] {
            let files = SegmentFiles(in: snapshots.directory, of: group)
            let manifest = partitions.manifest(of: group) ?? (try? savedSegments(of: group))
            let number = manifest?.segments.firstIndex {
                suspects.contains(files.referencesPath(of: $0))
            }
            if let number { unscrubbed.append((group, number)) }
        }
    }

    /// What this disk's own last snapshot names, and flushes have added since; nil if neither is known.
    ///
    /// A damaged snapshot names nothing, but a failed read is an error: the caller may delete the rest.
    func savedSegments(of group: GroupID) throws(StorageError) -> SegmentManifest? {
        let named: SegmentManifest
        do throws(StorageError) {
            guard let latest = try snapshots.latest(of: group) else { return flushed[group] }
            named = try segments(in: latest)
        } catch {
            guard case .damaged = error else { throw error }
            return flushed[group]
        }
        // A save that failed after its file had its name is the newer.
        guard let added = flushed[group], added.endOffset ?? .zero > named.endOffset ?? .zero else {
            return named
        }
        return added
    }

    func drop(_ groups: [GroupID]) -> [StorageCompletion] {
        for group in groups {
            receivers.removeValue(forKey: group)?.abandon()
            forgetBundles(of: group)
            flushed[group] = nil
            suspects.remove(group)
            untidy.remove(group)
        }
        do throws(StorageError) {
            try partitions.drop(groups, with: snapshots)
            for group in groups { try values.drop(group) }
            groups.forEach(didAccountForFiles)
            return groups.map { .snapshotsDropped($0) }
        } catch {
            return [.failed("\(error)")]
        }
    }

    private func sweep(_ group: GroupID, _ manifest: SegmentManifest) -> StorageCompletion {
        do throws(StorageError) {
            try partitions.sweep(group, behind: manifest)
            return .segmentsSwept(group)
        } catch {
            return .failed("\(error)")
        }
    }

    func segments(in snapshot: SnapshotDescriptor) throws(StorageError) -> SegmentManifest {
        let chunk = try snapshots.firstChunk(
            of: snapshot,
            beginningWith: SnapshotChunkKind.partitionSegments.rawValue
        )
        guard let chunk else { return SegmentManifest() }
        do throws(DecodeError) {
            return try SegmentManifest(decoding: chunk[1..<chunk.count])
        } catch {
            throw .damaged(path: snapshot.path, offset: 0, reason: "\(error)")
        }
    }
}
