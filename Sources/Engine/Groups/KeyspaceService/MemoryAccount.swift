internal import MartletController
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Charges one replica of a keyspace to the node's `KeyMemory`, and admits the commands that fit.
///
/// Its claim covers the keyspace's index, the admitted commands that are not applied yet, and some spare
/// bytes that the next tick returns. Values that go to files belong to the value cache instead.
struct MemoryAccount {
    /// A service's writes up to this size may use the reserve, because its deletions are puts too.
    private static let reservedWriteBytesMax = 4 << 10

    /// The end of the reserve, which only those writes may use.
    private static let serviceReserveBytes = 256 << 10

    /// The change of size that is published without waiting for a tick.
    private static let unpublishedBytesMax = 256 << 10

    /// A command with at most this bound is charged for it, however full the budget is.
    private static let smallBoundMax = 2 << 10

    /// Nil unless a service keeps its state in the keyspace.
    private(set) var view: ViewMeter?

    /// The memory of the value files' block tables, which the next measurement adds.
    var tableBytes = 0

    private let memory: KeyMemory
    private let cluster: ClusterState
    private let group: GroupID
    private var claim: KeyMemory.Claim
    private var metadataVersion: UInt64
    private var storedBytes = 0
    private var publishedStoredBytes = 0
    private var accessBytes = 0
    private var inlineBytesMax = Int.max

    /// The growth of admitted commands: those in the log up to an index, and all later ones.
    private var earlier = (bytes: 0, viewBytes: 0, index: LogIndex.zero)
    private var later = (bytes: 0, viewBytes: 0)

    init(_ memory: KeyMemory, _ cluster: ClusterState, of group: GroupID, _ keyspace: Keyspace) {
        self.memory = memory
        self.cluster = cluster
        self.group = group
        claim = KeyMemory.Claim(0, of: group, in: cluster.image)
        metadataVersion = cluster.version
        view = ViewMeter(of: group, in: cluster.image)
        measureAccess(of: keyspace)
        measure(keyspace)
        publish()
    }

    /// Whether the claim is exact, so that the replica needs no tick.
    var isSettled: Bool {
        claim.bytes == storedBytes && pendingBytes == 0 && claim.viewBytes == viewBytes
    }

    private var pendingBytes: Int { earlier.bytes + later.bytes }

    private var viewBytes: Int { (view?.byteCount ?? 0) + earlier.viewBytes + later.viewBytes }

    /// Returns false if the command would add more than its tenant may hold on one of the replicas' nodes.
    mutating func admit(_ payload: ByteSlice) -> Bool {
        guard !payload.isEmpty else { return true }
        let kind = CommandHeader.kind(payload[0])
        let bound = KeyspaceCommand.growthBound(of: kind, byteCount: payload.count)
        if bound == 0 || mayTake(bound: bound) && take(bound) { return true }
        let command = KeyspaceCommand(payload: payload)
        let growth = command?.growth(byteCount: payload.count, inlineBytesMax: inlineBytesMax) ?? 0
        let usesReserve = view != nil && growth <= Self.reservedWriteBytesMax
        let viewGrowth = command.flatMap { view?.growth(by: $0) } ?? 0
        if growth == 0 || take(growth, viewGrowth: viewGrowth, usesReserve: usesReserve) {
            return true
        }
        memory.noteRejection()
        return false
    }

    /// Admits rows that help to empty a full store, such as expiries.
    mutating func takeReserve(_ bytes: Int) -> Bool {
        if take(bytes, usesReserve: true, leaving: Self.serviceReserveBytes) { return true }
        memory.noteRejection()
        return false
    }

    /// Counts users and roles, which takes time in proportion to their number.
    mutating func measureAccess(of keyspace: borrowing Keyspace) {
        accessBytes = keyspace.access.byteCount
    }

    mutating func didStep(_ keyspace: borrowing Keyspace, in replica: Replica) {
        let (applied, last) = (replica.raft.appliedIndex, replica.raft.lastIndex)
        var releasedBytes = pendingBytes
        if applied >= min(earlier.index, last) {
            earlier = applied < last ? (later.bytes, later.viewBytes, last) : (0, 0, last)
            later = (0, 0)
        }
        releasedBytes -= pendingBytes
        measure(keyspace)
        let change = max(abs(storedBytes - publishedStoredBytes), releasedBytes)
        if change > Self.unpublishedBytesMax { publish() }
    }

    mutating func tick(_ keyspace: borrowing Keyspace) {
        measure(keyspace)
        if !isSettled || metadataVersion != cluster.version { publish() }
    }

    func close() { memory.set(nil, of: group) }

    /// A bound saves decoding, as long as its excess, in all keyspaces, cannot crowd out other writes.
    private func mayTake(bound: Int) -> Bool {
        view == nil && pendingBytes + bound <= memory.bytesMax / 16
            && (bound <= Self.smallBoundMax
                || bound <= memory.bytesMax / 1_024 && memory.usedSixteenths < 4)
    }

    private mutating func measure(_ keyspace: borrowing Keyspace) {
        storedBytes = keyspace.indexByteCount + accessBytes + tableBytes
        inlineBytesMax = keyspace.valueLayout?.inlineBytesMax ?? .max
        view?.follow(keyspace)
    }

    private mutating func publish() {
        if metadataVersion != cluster.version {
            metadataVersion = cluster.version
            claim = KeyMemory.Claim(0, of: group, in: cluster.image)
            view = view ?? ViewMeter(of: group, in: cluster.image)
        }
        claim.viewBytes = viewBytes
        claim.bytes = storedBytes + pendingBytes
        publishedStoredBytes = storedBytes
        memory.set(claim, of: group)
    }

    private mutating func take(
        _ bytes: Int,
        viewGrowth: Int = 0,
        usesReserve: Bool = false,
        leaving: Int = 0
    ) -> Bool {
        if storedBytes + pendingBytes + bytes > claim.bytes || viewGrowth > 0 {
            claim.viewBytes = viewBytes
            claim.bytes = storedBytes + pendingBytes
            let spare = 64 * (pendingBytes + bytes)
            let added = memory.extend(
                claim,
                of: group,
                by: bytes,
                viewBytes: viewGrowth,
                spare: spare,
                usesReserve: usesReserve,
                leaving: leaving
            )
            guard added > 0 else { return false }
            claim.bytes += added
            claim.viewBytes += viewGrowth
            later.viewBytes += viewGrowth
        }
        later.bytes += bytes
        return true
    }
}
