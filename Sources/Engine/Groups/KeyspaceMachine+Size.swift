public import MartletControlPlane
internal import MartletKeyspace
public import MartletKeyspaceService

extension KeyspaceMachine: SizedStateMachine {
    public var dataByteCount: Int { keyspace.byteCount }
}
