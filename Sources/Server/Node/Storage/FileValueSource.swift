internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage
internal import MartletSystemEnvironment
internal import Synchronization

/// Reads the values of one manifest from the data directory, on any thread that may block.
final class FileValueSource: ValueSource {
    private let group: GroupID
    private let files: ValueManifest
    private let reader: Mutex<ValueReader<GroupsDisk>>

    init(
        _ files: ValueManifest,
        of group: GroupID,
        root: String,
        shard: ShardID,
        cipher: DataCipher?,
        blocks: BlockCache
    ) {
        self.group = group
        self.files = files
        let disk = shard.groupsDisk(on: SystemDisk(root: root), cipher: cipher)
        reader = Mutex(ValueReader(on: disk, in: shard.groupsFolder, blocks: blocks))
    }

    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
        do {
            return try reader.withLock { try $0.value(of: handle, in: files, group: group) }
        } catch {
            // The repair inspects the file, and reports the cause.
            throw .unreadable(handle)
        }
    }
}
